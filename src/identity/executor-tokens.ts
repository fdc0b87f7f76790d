/**
 * Tokens by which the executors of an agent prove who they are: JWTs (HS256) that name framework, executor and container, as
 * those of Mesos. The agent's key for them is in its work directory, as executors outlive its process.
 */
import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";
import { readFile } from "node:fs/promises";
import { MesarchError } from "../base/errors.ts";
import { fileTrouble } from "../base/file-errors.ts";
import { replaceFile } from "../files/replace-file.ts";
import type { Grant } from "../model/caller.ts";

export interface ExecutorClaims {
  /** Of its framework. */
  readonly fid: string;
  readonly eid: string;
  /** Of its container, which no other executor ever has. */
  readonly cid: string;
}

const KEY_BYTES = 32;
const HEADER = inBase64({ alg: "HS256", typ: "JWT" });

export class ExecutorTokens {
  readonly #key: Buffer;

  constructor(key: Buffer) {
    this.#key = key;
  }

  /** With the key in this file, which is made where there is none and one is needed. Rejects with `invalid` where it cannot be used. */
  static async open(path: string, isNeeded: boolean): Promise<ExecutorTokens | undefined> {
    const key = (await keyIn(path)) ?? (isNeeded ? await newKey(path) : undefined);
    return key && new ExecutorTokens(key);
  }

  tokenOf({ fid, eid, cid }: ExecutorClaims): string {
    const said = `${HEADER}.${inBase64({ fid, eid, cid })}`;
    return `${said}.${createHmac("sha256", this.#key).update(said).digest("base64url")}`;
  }

  /** Who shows this header; undefined for what is no token of ours. */
  grantOf(authorization: string | undefined): Grant | undefined {
    const [, token = ""] = /^bearer +(\S+)$/i.exec(authorization?.trim() ?? "") ?? [];
    const claims = claimsIn(token);
    if (claims === undefined) return undefined;
    const [given, ours] = [token, this.tokenOf(claims)].map((each) => Buffer.from(each));
    return given!.length === ours!.length && timingSafeEqual(given!, ours!)
      ? { kind: "executor", principal: claims.cid, frameworkId: claims.fid }
      : undefined;
  }
}

/** Unchecked. */
function claimsIn(token: string): ExecutorClaims | undefined {
  try {
    const { fid, eid, cid } = JSON.parse(Buffer.from(token.split(".")[1] ?? "", "base64url").toString()) as Partial<Record<string, unknown>>;
    return typeof fid === "string" && typeof eid === "string" && typeof cid === "string" ? { fid, eid, cid } : undefined;
  } catch {
    return undefined;
  }
}

function inBase64(value: object): string {
  return Buffer.from(JSON.stringify(value)).toString("base64url");
}

async function keyIn(path: string): Promise<Buffer | undefined> {
  const key = await readFile(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") return undefined;
    throw new MesarchError("invalid", `the signing key for executor tokens in ${path} cannot be read: ${fileTrouble(error)}`);
  });
  if (key === undefined || key.length === KEY_BYTES) return key;
  throw new MesarchError("invalid", `${path} is not a valid signing key for executor tokens`, {
    remedy: "Remove the file: running executors will be terminated, and new ones will get new tokens.",
  });
}

async function newKey(path: string): Promise<Buffer> {
  const key = randomBytes(KEY_BYTES);
  await replaceFile(path, key, { mode: 0o600, isDurable: true });
  return key;
}
