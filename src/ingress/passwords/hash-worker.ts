/** A worker thread that verifies the password hashes of htpasswd files. Both libraries would block the event loop for too long. */
import { timingSafeEqual } from "node:crypto";
import { parentPort } from "node:worker_threads";
import apacheMd5 from "apache-md5";
import { compareSync } from "bcryptjs";

/** The answer is whether they match. */
export interface HashQuestion {
  readonly password: Uint8Array;
  /** It must pass `isSlowHash`. */
  readonly stored: string;
}

/** Its declaration describes a default export, but the function is the whole CommonJS module. */
const md5Crypt = apacheMd5 as unknown as (password: string, salt: string) => string;

function matches(password: Buffer, stored: string): boolean {
  if (stored.startsWith("$2")) return compareSync(password.toString(), stored);
  // This library takes each character for a byte.
  return timingSafeEqual(Buffer.from(md5Crypt(password.toString("latin1"), stored)), Buffer.from(stored));
}

parentPort!.on("message", ({ password, stored }: HashQuestion) => parentPort!.postMessage(matches(Buffer.from(password), stored), []));
