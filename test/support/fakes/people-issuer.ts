/** An OpenID Connect issuer for people, which is `oidc-provider`. */
import { once } from "node:events";
import { createServer as createPlainServer } from "node:http";
import { createServer } from "node:https";
import { exportJWK, generateKeyPair } from "jose";
import Provider from "oidc-provider";

const DEVICE_GRANT = "urn:ietf:params:oauth:grant-type:device_code";

/** The groups of each account. The account `ann` has the email address ann@example.com. */
export type Accounts = Record<string, readonly string[]>;

export interface IssuerAddress {
  readonly ip: string;
  readonly port: number;
  readonly tls?: { readonly cert: string; readonly key: string };
}

export class PeopleIssuer implements Disposable {
  readonly url: string;
  readonly accounts: Accounts;
  readonly #server;

  private constructor(url: string, accounts: Accounts, server) {
    this.url = url;
    this.accounts = accounts;
    this.#server = server;
  }

  /** It has the public client `mesarch`. `name` is its host name in the URL. */
  static async start(accounts: Accounts, { ip, port, tls }: IssuerAddress = { ip: "127.0.0.1", port: 0 }, name = ip): Promise<PeopleIssuer> {
    const server = (tls === undefined ? createPlainServer() : createServer(tls)).listen(port, ip);
    await once(server, "listening");
    const url = new URL(`${tls === undefined ? "http" : "https"}://${name}:${server.address().port}`).origin;
    const { privateKey } = await generateKeyPair("RS256", { extractable: true });
    const provider = new Provider(url, {
      clients: [{ client_id: "mesarch", token_endpoint_auth_method: "none", grant_types: [DEVICE_GRANT], response_types: [], redirect_uris: [] }],
      features: { deviceFlow: { enabled: true } },
      jwks: { keys: [await exportJWK(privateKey)] },
      cookies: { keys: ["a key for tests"] },
      claims: { email: ["email", "email_verified"], profile: ["groups"] },
      conformIdTokenClaims: false,
      ttl: Object.fromEntries(["AccessToken", "DeviceCode", "Grant", "IdToken", "Interaction", "Session"].map((each) => [each, 600])),
      findAccount: (_context, sub: string) =>
        accounts[sub] && { accountId: sub, claims: () => ({ sub, email: `${sub}@example.com`, email_verified: true, groups: accounts[sub] }) },
    });
    // By default, a client polls every 5 s.
    provider.use(async (context, next) => {
      await next();
      if (context.body?.device_code !== undefined) context.body.interval = 0.2;
    });
    server.on("request", provider.callback());
    return new PeopleIssuer(url, accounts, server);
  }

  [Symbol.dispose](): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }
}
