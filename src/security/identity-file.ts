/** Loads and saves identity files. */
import { MesarchError } from "../util/base/errors.ts";
import { fileTrouble } from "../util/base/file-errors.ts";
import { RecentResults } from "../util/base/recent-results.ts";
import { readBoundedSync } from "../util/files/read-bounded.ts";
import { replaceFile } from "../util/files/replace-file.ts";
import { type Identity, identityText, readIdentity } from "./own-identity.ts";

/** Clients load their identity for each request, and parsing takes longer than the request. */
const parsed = new RecentResults<ReturnType<typeof readIdentity>>(4);

/** Returns undefined if the file does not exist. Throws `invalid` if it is unreadable or is not an identity file. */
export function loadIdentity(path: string): Identity | undefined {
  let text: string;
  try {
    text = readBoundedSync(path).toString();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw new MesarchError("invalid", `the identity in ${path} cannot be read: ${fileTrouble(error)}`);
  }
  const identity = parsed.get(text, () => readIdentity(text));
  if (identity.ok) return identity.value;
  throw new MesarchError("invalid", `${path} is not an identity file: ${identity.error}`, {
    remedy: "Remove it; then log in again with mesarch login, or start the agent with --join-token.",
  });
}

/** Replaces the file atomically, and makes it accessible only to its owner. Rejects with `invalid`. */
export async function saveIdentity(path: string, identity: Pick<Identity, "key" | "chain" | "authorities">): Promise<void> {
  try {
    await replaceFile(path, identityText(identity), { mode: 0o600, isDurable: true });
  } catch (error) {
    throw new MesarchError("invalid", `the identity cannot be written to ${path}: ${fileTrouble(error)}`);
  }
}
