/** A CI system's issuer of JWTs, with the claims that GitHub Actions and GitLab document, and with GitHub's endpoint for a job's JWT. */
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer as createPlainServer } from "node:http";
import { createServer } from "node:https";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import type { IssuerAddress } from "./people-issuer.ts";

/** A push to the branch main. Both systems send numbers and switches as strings. */
export const GITHUB_PUSH = {
  ...{ sub: "repo:acme/shop:ref:refs/heads/main", repository: "acme/shop", repository_id: "7401", repository_visibility: "private" },
  ...{ repository_owner: "acme", repository_owner_id: "65", actor: "ann", actor_id: "12", event_name: "push" },
  ...{ ref: "refs/heads/main", ref_type: "branch", head_ref: "", base_ref: "", sha: "1".repeat(40), run_id: "301", run_attempt: "1" },
  ...{ workflow: "deploy", job_workflow_ref: "acme/shop/.github/workflows/deploy.yml@refs/heads/main", runner_environment: "self-hosted" },
};

export const GITLAB_PUSH = {
  ...{ sub: "project_path:acme/ads:ref_type:branch:ref:main", project_id: "2203", project_path: "acme/ads", project_visibility: "private" },
  ...{ namespace_id: "72", namespace_path: "acme", user_id: "5", user_login: "dan", user_email: "dan@example.com" },
  ...{ ref: "main", ref_type: "branch", ref_path: "refs/heads/main", ref_protected: "true", sha: "2".repeat(40) },
  ...{ pipeline_id: "574", pipeline_source: "push", job_id: "302", runner_id: 1, runner_environment: "self-hosted" },
};

export class CiIssuer implements Disposable {
  readonly url: string;
  /** The variables that GitHub gives a job with the permission `id-token: write`. */
  readonly githubVariables: Record<string, string>;
  readonly #key;
  readonly #server;

  private constructor(url: string, key, server) {
    this.url = url;
    this.githubVariables = { ACTIONS_ID_TOKEN_REQUEST_URL: `${url}/idtoken?api-version=2.0`, ACTIONS_ID_TOKEN_REQUEST_TOKEN: randomUUID() };
    this.#key = key;
    this.#server = server;
  }

  static async start({ ip, port, tls }: IssuerAddress = { ip: "127.0.0.1", port: 0 }, name = ip): Promise<CiIssuer> {
    const server = (tls === undefined ? createPlainServer() : createServer(tls)).listen(port, ip);
    await once(server, "listening");
    const url = new URL(`${tls === undefined ? "http" : "https"}://${name}:${server.address().port}`).origin;
    const { privateKey, publicKey } = await generateKeyPair("RS256");
    const issuer = new CiIssuer(url, privateKey, server);
    const pages = {
      "/.well-known/openid-configuration": async () => ({ issuer: url, jwks_uri: `${url}/keys` }),
      "/keys": async () => ({ keys: [{ ...(await exportJWK(publicKey)), kid: "1" }] }),
      "/idtoken": async (query: URLSearchParams, authorization?: string) =>
        authorization === `Bearer ${issuer.githubVariables["ACTIONS_ID_TOKEN_REQUEST_TOKEN"]}`
          ? { value: await issuer.jwt({ ...GITHUB_PUSH, aud: query.get("audience") }) }
          : undefined,
    };
    const respond = async (request, response): Promise<void> => {
      const { pathname, searchParams } = new URL(request.url, url);
      const page = await pages[pathname]?.(searchParams, request.headers.authorization);
      response.writeHead(page === undefined ? 404 : 200, { "content-type": "application/json" }).end(JSON.stringify(page ?? {}));
    };
    server.on("request", (request, response) => void respond(request, response));
    return issuer;
  }

  /** A claim that is undefined is left out. */
  jwt(claims: object): Promise<string> {
    const now = Math.floor(Date.now() / 1_000);
    const payload = { iss: this.url, jti: randomUUID(), iat: now, nbf: now - 5, exp: now + 300, ...claims };
    return new SignJWT(payload).setProtectedHeader({ alg: "RS256", kid: "1", typ: "JWT" }).sign(this.#key);
  }

  [Symbol.dispose](): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }
}
