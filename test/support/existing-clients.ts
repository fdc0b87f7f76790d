/** Unmodified Apache Mesos clients from the npm registry (tools/clients). */
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { missingUnless } from "./prerequisites.ts";

const folder = join(import.meta.dirname, "../../tools/clients");

export class Clients {
  /** scripts/test installs them. */
  static readonly missing = missingUnless(existsSync(join(folder, "node_modules/.installed-lock")), "the npm packages of tools/clients");
  static readonly require = createRequire(join(folder, "package.json"));
}
