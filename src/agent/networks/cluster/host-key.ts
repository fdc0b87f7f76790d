/** The host's WireGuard key (26.2). It exists while the host could encrypt, so that the leader knows that before encryption is enabled. */
import { createPrivateKey, generateKeyPairSync, type KeyObject } from "node:crypto";
import { readFile, rm } from "node:fs/promises";
import type { Clock } from "../../../util/async/clock.ts";
import { replaceFile } from "../../../util/files/replace-file.ts";
import { encryptionObstacle } from "./wireguard.ts";

/** In base64, as `wg` takes them. */
interface KeyPair {
  readonly privateKey: string;
  readonly publicKey: string;
}

/** How often a host that cannot encrypt is checked again. */
const RECHECK_MS = 30_000;

export class HostKey {
  readonly #file: string;
  readonly #clock: Clock;
  #pair: KeyPair | undefined;
  #obstacle: string | undefined;
  #checkAt = -Infinity;

  constructor(file: string, clock: Clock) {
    this.#file = file;
    this.#clock = clock;
  }

  get publicKey(): string | undefined {
    return this.#pair?.publicKey;
  }

  /** Reads the key, and replaces one that is missing or damaged. It never rejects, because a plain network needs no key. */
  async refresh(): Promise<void> {
    if (this.#pair === undefined && this.#clock.now() < this.#checkAt) return;
    this.#checkAt = this.#clock.now() + RECHECK_MS;
    if (this.#pair === undefined) this.#obstacle = await encryptionObstacle();
    if (this.#pair === undefined && this.#obstacle !== undefined) return;
    try {
      this.#pair = pairOf((await readKey(this.#file)) ?? (await createKey(this.#file)));
    } catch (error) {
      // A key that is already in use stays valid.
      this.#obstacle = `it cannot read or store its key: ${(error as Error).message}`;
    }
  }

  /** Throws the reason if the last `refresh` found that the host cannot encrypt. */
  requirePrivateKey(): string {
    if (this.#pair === undefined) throw new Error(`the network is encrypted, but ${this.#obstacle}`);
    return this.#pair.privateKey;
  }

  async delete(): Promise<void> {
    await rm(this.#file, { force: true });
    this.#pair = undefined;
    this.#checkAt = -Infinity;
  }
}

/** Returns undefined if the file is missing or damaged. */
async function readKey(file: string): Promise<KeyObject | undefined> {
  const text = await readFile(file, "utf8").catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "ENOENT") throw error;
    return "";
  });
  try {
    const key = createPrivateKey(text);
    return key.asymmetricKeyType === "x25519" ? key : undefined;
  } catch {
    return undefined;
  }
}

async function createKey(file: string): Promise<KeyObject> {
  const { privateKey } = generateKeyPairSync("x25519");
  await replaceFile(file, privateKey.export({ type: "pkcs8", format: "pem" }), { mode: 0o600, isDurable: true });
  return privateKey;
}

function pairOf(key: KeyObject): KeyPair {
  const { d, x } = key.export({ format: "jwk" });
  return { privateKey: Buffer.from(d!, "base64url").toString("base64"), publicKey: Buffer.from(x!, "base64url").toString("base64") };
}
