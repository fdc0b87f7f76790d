/** AVA for `scripts/guest`. Its tests share one emulated host, so they run in order. */
import { readFileSync } from "node:fs";

const { ava } = JSON.parse(readFileSync(new URL("package.json", import.meta.url), "utf8"));

export default { ...ava, files: ["test/guest/*.guest.ts"], concurrency: 1, serial: true, timeout: "60m" };
