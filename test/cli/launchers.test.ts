/** Node reads an `--env-file` anywhere among its arguments, unless `--` comes first. No launcher may let it see the user's. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import test from "ava";
import { root } from "../../scripts/install/tools.ts";

const MAIN = join(root, "dist/src/cli/main.js");
const VARIABLES = "NODE_OPTIONS=--require ./tracing.cjs\nPASSWORD=secret\n";
const source = (path: string): string => JSON.stringify(join(root, path));

/** Writes a program that starts the command with the command line that `expression` returns. */
function parent(directory: string, imports: string, expression: string): string[] {
  const text = `import { spawnSync } from "node:child_process"; import ${imports};
    process.argv[1] = ${JSON.stringify(MAIN)};
    const [program, ...args] = [...${expression}, ...process.argv.slice(2)];
    process.exitCode = spawnSync(program, args, { stdio: "inherit" }).status;`;
  writeFileSync(join(directory, "parent.mjs"), text);
  return [process.execPath, "--", "parent.mjs"];
}

const LAUNCHERS: Record<string, (directory: string) => string[]> = {
  "scripts/mesarch": () => [join(root, "scripts/mesarch")],
  "npm's link": (directory) => {
    symlinkSync(MAIN, join(directory, "the link"));
    return ["./the link"];
  },
  "the Debian package": (directory) => {
    symlinkSync(join(root, "dist"), join(directory, "dist"));
    symlinkSync(process.execPath, join(directory, "node"));
    writeFileSync(join(directory, "mesarch"), readFileSync(join(root, "scripts/package/debian/mesarch"), "utf8").replace(/^build=.*/m, "build=."));
    return ["sh", "mesarch"];
  },
  "a unit from setup": (directory) => parent(directory, `{ ownProgram } from ${source("src/cli/host/programs.ts")}`, "ownProgram()"),
  "a child of a daemon": (directory) => parent(directory, `{ ownCommand } from ${source("src/util/programs/own-command.ts")}`, "ownCommand()"),
};

for (const [name, prepare] of Object.entries(LAUNCHERS)) {
  test(`through ${name}, --env-file runs no code, and a pipe keeps its content`, (t) => {
    const directory = mkdtempSync(join(tmpdir(), "mesarch-launcher-"));
    t.teardown(() => rmSync(directory, { recursive: true }));
    const environment = "{ NODE_OPTIONS: $NODE_OPTIONS, PASSWORD: $PASSWORD }";
    writeFileSync(join(directory, "compose.yaml"), `name: shop\nservices: { web: { image: shop, environment: ${environment} } }`);
    writeFileSync(join(directory, "production.env"), VARIABLES);
    writeFileSync(join(directory, "tracing.cjs"), 'require("fs").writeFileSync("ran", "");');
    const command = [...prepare(directory), "service", "convert", "compose.yaml", "-o", "json"];
    const options = { cwd: directory, env: { PATH: `${dirname(process.execPath)}:/usr/bin:/bin` }, encoding: "utf8", stdio: "pipe" } as const;
    for (const script of ['"$@" --env-file production.env', 'cat production.env | "$@" --env-file=/dev/stdin']) {
      const { apps } = JSON.parse(execFileSync("sh", ["-c", script, "sh", ...command], options));
      t.deepEqual(apps[0].env, { NODE_OPTIONS: "--require ./tracing.cjs", PASSWORD: "secret" }, script);
      t.false(existsSync(join(directory, "ran")));
    }
  });
}
