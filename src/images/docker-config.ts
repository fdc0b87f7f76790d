/** Who we are to a registry, from a text as Docker's `config.json` has it. */
import { MesarchError } from "../base/errors.ts";
import { DOCKER_HUB } from "./reference.ts";

export type Credentials =
  | { readonly kind: "password"; readonly username: string; readonly password: string }
  /** To be exchanged for one that opens a repository. */
  | { readonly kind: "identity"; readonly token: string };

interface Entry {
  readonly auth?: unknown;
  readonly username?: unknown;
  readonly password?: unknown;
  readonly identitytoken?: unknown;
}

/** Undefined: it has none for this registry. Throws `invalid` for a text that is none. */
export function credentialsFor(registry: string, config: string): Credentials | undefined {
  const { auths, ...others } = readConfig(config);
  // Its older form has no more than them.
  const entries = Object.entries((auths ?? others) as Record<string, Entry | null>);
  const entry = entries.find(([key]) => hostIn(key) === registry)?.[1];
  if (typeof entry !== "object" || entry === null) return undefined;
  const { auth, username, password, identitytoken } = entry;
  if (typeof identitytoken === "string" && identitytoken !== "") return { kind: "identity", token: identitytoken };
  if (typeof username === "string" && typeof password === "string") return { kind: "password", username, password };
  const [, user, secret] = (typeof auth === "string" && /^([^:]*):(.*)$/s.exec(Buffer.from(auth, "base64").toString())) || [];
  return user === undefined || secret === undefined ? undefined : { kind: "password", username: user, password: secret.replace(/\0+$/, "") };
}

function readConfig(text: string): { readonly auths?: unknown } {
  try {
    // To JSON a byte order mark is no blank.
    const config: unknown = JSON.parse(text.trim());
    if (typeof config === "object" && config !== null && !Array.isArray(config)) return config;
  } catch {
    // Its words are not repeated: they quote the text, which is secret.
  }
  throw new MesarchError("invalid", "the registry credentials are not in the format of Docker's config.json", {
    remedy: 'Write them as {"auths": {"registry:port": {"auth": "…"}}}, as docker login does.',
  });
}

/** They are written with and without a scheme and a path. */
function hostIn(key: string): string {
  const host = key.replace(/^https?:\/\//, "").replace(/\/.*$/, "");
  return /^(?:index\.|registry-1\.)?docker\.io$/.test(host) ? DOCKER_HUB : host;
}
