/** Verifies the password hashes of htpasswd files. Node has neither algorithm. The generators yield about every millisecond. */
import { hash, timingSafeEqual } from "node:crypto";

const CRYPT_DIGITS = "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
const BCRYPT_DIGITS = "./ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
const BASE64_DIGITS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
/** The bytes of the digest that each group of digits encodes. */
const MD5_GROUPS = [[0, 6, 12], [1, 7, 13], [2, 8, 14], [3, 9, 15], [4, 10, 5], [11]];
/** Blowfish's state is 18 subkeys, and then four boxes of 256 words. */
const SUBKEYS = 18;
const STATE_WORDS = SUBKEYS + 4 * 256;
const EMPTY = Buffer.alloc(0);

let piWords: Uint32Array | undefined;

/** `stored` must pass `isSlowHash`. */
export function* matchesHash(password: Buffer, stored: string): Generator<void, boolean> {
  const [, kind = "", setting = "", rest = ""] = stored.split("$");
  if (!kind.startsWith("2")) return timingSafeEqual(Buffer.from(yield* md5Crypt(password, `$${kind}$`, Buffer.from(setting))), Buffer.from(rest));
  const decode = (text: string): Buffer =>
    Buffer.from(
      text.replaceAll(/./g, (digit) => BASE64_DIGITS[BCRYPT_DIGITS.indexOf(digit)]!),
      "base64",
    );
  return timingSafeEqual(yield* bcrypt(password, Number(setting), decode(rest.slice(0, 22))), decode(rest.slice(22)));
}

function* md5Crypt(password: Buffer, mark: string, salt: Buffer): Generator<void, string> {
  const md5 = (...parts: Buffer[]): Buffer => hash("md5", Buffer.concat(parts), "buffer");
  const lengthBits: Buffer[] = [];
  for (let bits = password.length; bits > 0; bits >>= 1) lengthBits.push(bits & 1 ? Buffer.of(0) : password.subarray(0, 1));
  let digest = md5(password, Buffer.from(mark), salt, Buffer.alloc(password.length, md5(password, salt, password)), ...lengthBits);
  for (let round = 0; round < 1_000; round++) {
    const [first, last] = round % 2 === 1 ? [password, digest] : [digest, password];
    digest = md5(first, round % 3 === 0 ? EMPTY : salt, round % 7 === 0 ? EMPTY : password, last);
    if (round % 100 === 0) yield;
  }
  const groups = MD5_GROUPS.map((indexes) => {
    const value = indexes.reduce((sum, index) => sum * 256 + digest[index]!, 0);
    return Array.from({ length: indexes.length + 1 }, (_, position) => CRYPT_DIGITS[(value >> (6 * position)) & 63]).join("");
  });
  return groups.join("");
}

function* bcrypt(password: Buffer, cost: number, salt: Buffer): Generator<void, Buffer> {
  const state = (piWords ??= yield* digitsOfPi()).slice();
  const [keyWords, saltWords] = [wordsOf(Buffer.concat([password, Buffer.of(0)])), wordsOf(salt)];
  expandKey(state, keyWords, saltWords);
  const noSalt = new Uint32Array(4);
  for (let round = 0; round < 2 ** cost; round++) {
    expandKey(state, keyWords, noSalt);
    expandKey(state, saltWords, noSalt);
    yield;
  }
  const text = wordsOf(Buffer.from("OrpheanBeholderScryDoubt")).slice(0, 6);
  for (let round = 0; round < 64; round++) for (let at = 0; at < text.length; at += 2) encrypt(state, text.subarray(at));
  const result = Buffer.alloc(4 * text.length);
  for (const [index, word] of text.entries()) result.writeUInt32BE(word, 4 * index);
  return result.subarray(0, -1);
}

/** Repeats or cuts the bytes to one word for each subkey. */
function wordsOf(bytes: Buffer): Uint32Array {
  const repeated = Buffer.alloc(4 * SUBKEYS, bytes);
  return Uint32Array.from({ length: SUBKEYS }, (_, index) => repeated.readUInt32BE(4 * index));
}

function expandKey(state: Uint32Array, key: Uint32Array, salt: Uint32Array): void {
  for (let index = 0; index < SUBKEYS; index++) state[index]! ^= key[index]!;
  const block = new Uint32Array(2);
  for (let index = 0; index < STATE_WORDS; index += 2) {
    block[0]! ^= salt[index % 4]!;
    block[1]! ^= salt[(index % 4) + 1]!;
    encrypt(state, block);
    state[index] = block[0]!;
    state[index + 1] = block[1]!;
  }
}

/** Encrypts the first two words of `block` in place. */
function encrypt(state: Uint32Array, block: Uint32Array): void {
  let left = block[0]! ^ state[0]!;
  let right = block[1]! | 0;
  for (let round = 1; round <= 16; round++) {
    const sum = (state[SUBKEYS + (left >>> 24)]! + state[SUBKEYS + 256 + ((left >>> 16) & 255)]!) | 0;
    const mixed = ((sum ^ state[SUBKEYS + 512 + ((left >>> 8) & 255)]!) + state[SUBKEYS + 768 + (left & 255)]!) | 0;
    const next = right ^ mixed ^ state[round]!;
    right = left;
    left = next;
  }
  block[0] = right ^ state[17]!;
  block[1] = left;
}

/** Blowfish starts from the fraction of π, which is 16 arctan(1/5) − 4 arctan(1/239). Two more words absorb the rounding errors. */
function* digitsOfPi(): Generator<void, Uint32Array> {
  const one = 1n << BigInt(32 * (STATE_WORDS + 2));
  function* arctanOfInverse(x: bigint): Generator<void, bigint> {
    let sum = 0n;
    for (let power = one / x, odd = 1n; power !== 0n; power /= -x * x, odd += 2n) {
      sum += power / odd;
      yield;
    }
    return sum;
  }
  const pi = 16n * (yield* arctanOfInverse(5n)) - 4n * (yield* arctanOfInverse(239n));
  const fraction = pi.toString(16).slice(1);
  return Uint32Array.from({ length: STATE_WORDS }, (_, index) => parseInt(fraction.slice(8 * index, 8 * index + 8), 16));
}
