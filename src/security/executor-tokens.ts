/**
 * Authentication tokens for executors. As in Mesos, they are JWTs (HS256) that name the framework, the executor and the container.
 * The signing key is stored in the agent's work directory, because executors outlive the agent process.
 */
import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";
import { readFile } from "node:fs/promises";
import { MesarchError } from "../util/base/errors.ts";
import { fileTrouble } from "../util/base/file-errors.ts";
import { replaceFile } from "../util/files/replace-file.ts";
import type { Grant } from "../core/model/access/caller.ts";

export interface ExecutorClaims {
  /** The framework id. */
  readonly fid: string;
  readonly eid: string;
  /** The container id, which is unique to this executor. */
  readonly cid: string;
}

const KEY_BYTES = 32;
const HEADER = encodeSegment({ alg: "HS256", typ: "JWT" });

export class ExecutorTokens {
  readonly #key: Buffer;

  constructor(key: Buffer) {
    this.#key = key;
  }

  /** Loads the key from `path`, or creates it if it is missing and `isNeeded` is true. Rejects with `invalid` if the file is unusable. */
  static async open(path: string, isNeeded: boolean): Promise<ExecutorTokens | undefined> {
    const key = (await readKey(path)) ?? (isNeeded ? await newKey(path) : undefined);
    return key && new ExecutorTokens(key);
  }

  tokenOf({ fid, eid, cid }: ExecutorClaims): string {
    const payload = `${HEADER}.${encodeSegment({ fid, eid, cid })}`;
    return `${payload}.${createHmac("sha256", this.#key).update(payload).digest("base64url")}`;
  }

  /** Authenticates an `Authorization` header. Returns undefined unless it contains a token that this agent signed. */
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

/** Parses the claims without verifying the signature. */
function claimsIn(token: string): ExecutorClaims | undefined {
  try {
    const { fid, eid, cid } = JSON.parse(Buffer.from(token.split(".")[1] ?? "", "base64url").toString()) as Partial<Record<string, unknown>>;
    return typeof fid === "string" && typeof eid === "string" && typeof cid === "string" ? { fid, eid, cid } : undefined;
  } catch {
    return undefined;
  }
}

function encodeSegment(value: object): string {
  return Buffer.from(JSON.stringify(value)).toString("base64url");
}

async function readKey(path: string): Promise<Buffer | undefined> {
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
