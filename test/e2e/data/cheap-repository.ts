/** An empty restic repository with the password "password". Its key has the lowest costs for scrypt, which saves half a second in each call. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createHash } from "node:crypto";

const KEY = JSON.stringify({
  kdf: "scrypt",
  N: 2,
  r: 1,
  p: 1,
  salt: "0XBVT0zr2InhNz0lTkir+hD/8aC0ACZUhHf9X96EuagLqDSRW6v00kUbLiZPmVYpOE4j+6Pd+gfaig80mlMzLg==",
  data: "Jl4Zfqi+Fj/htogYTIq6iDWlXNmG7ExPwV495xwnjz/zsFRm8TFbPICxPoPBuEORLUSc7UCP26IH4LBHYP1U7irkTSLoDxY0iL2kNgEYcoW6ertGiRTq6OuUJtP7LlY7Vh/X9aipEgS2VrJTQDmOC7I0oo6asWVqG7CXZw7IT1lQOUwDCGQRiE5j2nCYswag74ES7qf65eAHYKhBQPkwdA==",
});
const CONFIG =
  "Zg31Uy1ZnEX2nVBMLTaSQr204ky6Ds25cGA0GmLRTMiIuzK1X1wGrqfqb2m9+6A/mljfGk/O9Wsgfvc7W3bJivEuvGgQ2mnkj7xsUQhx0AxKBq5F7NbpjxZ6H2poB0IVJQhuuhVO6B2wJKSC0/6h3GMvf81mnJ4XUsiwYQ2DDsCAARHc3Nj3On0XjJvly3F0TQKhz7tDMYUUUPE=";

export function createRepository(path: string): void {
  for (const folder of ["data", "index", "keys", "locks", "snapshots"]) mkdirSync(join(path, folder), { recursive: true });
  writeFileSync(join(path, "keys", createHash("sha256").update(KEY).digest("hex")), KEY);
  writeFileSync(join(path, "config"), Buffer.from(CONFIG, "base64"));
}
