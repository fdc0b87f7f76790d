/**
 * Formats what was written since the project has a formatter. Older files are listed in `.prettierignore`, which only gets
 * shorter: `npm run format -- FILE...` formats those too, and takes them off the list. With `--check` nothing is written.
 */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { root, withTools } from "../install/tools.ts";

const LIST = join(root, ".prettierignore");
const env = withTools("lint");
const args = process.argv.slice(2);
const check = args.includes("--check");
const files = args.filter((arg) => arg !== "--check");

const lines = readFileSync(LIST, "utf8").split("\n");
const listed = lines.filter((line) => line !== "" && !line.startsWith("#"));

function oxfmt(...more: readonly string[]): string[] {
  const { status, stdout } = spawnSync("oxfmt", more, { cwd: root, env, encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] });
  if (status !== 0 && stdout === "") throw new Error(`oxfmt ${more.slice(0, 3).join(" ")} failed (${status})`);
  return stdout.split("\n").filter((line) => line !== "");
}

if (!check) oxfmt("--write", ...(files.length > 0 ? ["--no-ignore=cli", ...files] : ["."]));
else {
  const unformatted = oxfmt("--list-different", ".");
  for (const file of unformatted) console.error(`${file}: not formatted; run: npm run format`);
  if (unformatted.length > 0) process.exitCode = 1;
}

const old = listed.filter((file) => existsSync(join(root, file)));
const still = new Set(old.length > 0 ? oxfmt("--list-different", "--no-ignore=cli", ...old) : []);
const done = listed.filter((file) => !still.has(file));
if (!check) writeFileSync(LIST, lines.filter((line) => !done.includes(line)).join("\n"));
else if (done.length > 0) console.error(`formatted or gone, so npm run format takes them off .prettierignore: ${done.join(", ")}`);
