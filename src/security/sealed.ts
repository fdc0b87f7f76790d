/** Encrypts secrets for storage that others can read. The key is derived from a key file that all masters share. */
import { type CipherKey, createCipheriv, createDecipheriv, randomBytes, scrypt } from "node:crypto";
import { promisify } from "node:util";

const CIPHER = "aes-256-gcm";
const [SALT, NONCE, TAG] = [16, 12, 16] as const;
/** The scrypt cost, which slows down brute-force attacks on a key file that contains a weak passphrase. */
const COST = { N: 2 ** 15, maxmem: 64 * 1024 * 1024 };

const derive = promisify<string, Buffer, number, typeof COST, Buffer>(scrypt);

/** The last derived key. Derivation is deliberately slow, and `seal` is usually followed by `unseal` with the same key. */
let last: { readonly from: string; readonly key: Buffer } | undefined;

/** `keyFile` is the contents of the key file. */
export async function deriveKey(keyFile: string, salt: Buffer): Promise<Buffer> {
  const from = `${salt.toString("hex")} ${keyFile.trim()}`;
  if (last?.from !== from) last = { from, key: await derive(keyFile.trim(), salt, 32, COST) };
  return last.key;
}

export async function seal(secret: Uint8Array, keyFile: string): Promise<Uint8Array> {
  const salt = randomBytes(SALT);
  return Buffer.concat([salt, encrypted(secret, await deriveKey(keyFile, salt))]);
}

/** Returns undefined if the secret was sealed with a different key file. */
export async function unseal(sealed: Uint8Array, keyFile: string): Promise<Uint8Array | undefined> {
  const bytes = Buffer.from(sealed);
  return decrypted(bytes.subarray(SALT), await deriveKey(keyFile, bytes.subarray(0, SALT)));
}

export function encrypted(secret: Uint8Array, key: CipherKey): Buffer {
  const nonce = randomBytes(NONCE);
  const cipher = createCipheriv(CIPHER, key, nonce);
  const sealed = Buffer.concat([cipher.update(secret), cipher.final()]);
  return Buffer.concat([nonce, cipher.getAuthTag(), sealed]);
}

/** Returns undefined if the bytes were encrypted with a different key. */
export function decrypted(bytes: Uint8Array, key: CipherKey): Buffer | undefined {
  try {
    const decipher = createDecipheriv(CIPHER, key, bytes.subarray(0, NONCE));
    decipher.setAuthTag(bytes.subarray(NONCE, NONCE + TAG));
    const secret = decipher.update(bytes.subarray(NONCE + TAG));
    // GCM has no last block, so this only checks the tag.
    decipher.final();
    return secret;
  } catch {
    return undefined;
  }
}
