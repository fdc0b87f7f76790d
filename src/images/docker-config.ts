/** Who we are to a registry, from a text as Docker's `config.json` has it. */
import { MesarchError } from "../base/errors.ts";
import { printable } from "../base/printable.ts";
import { accept, type Checked, refuse } from "../model/checked.ts";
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
  return credentialsOf(entries.find(([key]) => hostIn(key) === registry)?.[1]);
}

export interface DockerConfig {
  /** Strict JSON, for `credentialsFor`. */
  readonly text: string;
  /** Names the credentials that the file refers to but does not provide. */
  readonly warnings: readonly string[];
}

/** Checks the parsed value of the agent's own file. */
export function checkDockerConfig(value: unknown): Checked<DockerConfig> {
  if (!isMap(value) || !isMap(value["auths"] ?? {}))
    return refuse('must have the form {"auths": {"registry:port": {"auth": "…"}}}, as docker login writes it');
  const stores = ["credsStore", "credHelpers"].filter((name) => Object.keys(value[name] ?? {}).length > 0);
  const unusable = Object.entries(value["auths"] ?? {}).filter(([, entry]) => credentialsOf(entry as Entry | null) === undefined);
  const warnings =
    stores.length > 0
      ? [`it keeps passwords in a credential store (${stores.join(", ")}), which is not used: write them into "auths"`]
      : unusable.map(
          ([key]) => `the entry for ${printable(hostIn(key).replace(/^.*@/, ""))} has no usable credentials: "auth" must be user:password in base64`,
        );
  return accept({ text: JSON.stringify(value), warnings });
}

function isMap(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function credentialsOf(entry: Entry | null | undefined): Credentials | undefined {
  if (typeof entry !== "object" || entry === null) return undefined;
  const { auth, username, password, identitytoken } = entry;
  if (typeof identitytoken === "string" && identitytoken !== "") return { kind: "identity", token: identitytoken };
  if (typeof username === "string" && typeof password === "string") return { kind: "password", username, password };
  const [, user, secret] = (typeof auth === "string" && /^([^:]*):(.*)$/s.exec(Buffer.from(auth, "base64").toString())) || [];
  return user === undefined || secret === undefined ? undefined : { kind: "password", username: user, password: secret.replace(/(?<!\0)\0+$/, "") };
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
  const host = key.replace(/^https?:\/\//, "").replace(/\/.*/s, "");
  return /^(?:index\.|registry-1\.)?docker\.io$/.test(host) ? DOCKER_HUB : host;
}
