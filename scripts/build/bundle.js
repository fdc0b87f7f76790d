/**
 * Bundles the `mesarch` command into a few files, because resolving and reading hundreds of modules took half of its startup time.
 * The library and the other modules stay as the compiler emitted them.
 */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { describeCommands } from "../../src/cli/completion/command-tree.ts";
import { processIo } from "../../src/cli/io.ts";
import { commitOf } from "./commit.ts";

const root = join(import.meta.dirname, "../..");
const commands = join(root, "dist/src/cli");
const chunks = join(root, "dist/src/bundle");
const harness = join(root, "dist/src/chaos");

for (const directory of [chunks, harness]) rmSync(directory, { recursive: true, force: true });
/** Avoids ESM imports of `node:http(s)`. They evaluate every export, and `WebSocket` makes Node load its whole `fetch` client. */
const http = {
  name: "http",
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^node:https?$/ }, ({ path }) => ({ path, namespace: "http" }));
    onLoad({ filter: /./, namespace: "http" }, ({ path }) => ({ contents: `module.exports = process.getBuiltinModule("${path}")` }));
  },
};

/** Commands use a small part of these packages, and loading all modules of one takes about 20 ms. */
const inlined = {
  name: "inlined",
  setup({ onResolve }) {
    onResolve({ filter: /^@(bufbuild\/protobuf|exodus\/bytes)\// }, ({ path }) => ({ path: fileURLToPath(import.meta.resolve(path)) }));
  },
};

const command = {
  entryPoints: [join(root, "src/cli/main.ts")],
  outdir: commands,
  // Chunk names include a content hash, so a process that keeps running during an upgrade never mixes two builds.
  chunkNames: "../bundle/[name]-[hash]",
  allowOverwrite: true,
  bundle: true,
  splitting: true,
  packages: "external",
  platform: "node",
  format: "esm",
  target: "node26",
  // Node supports `using` natively. The code that esbuild generates for it leaks an error from one loop iteration into the next.
  supported: { using: true },
  // Source maps are read when MESARCH_DEBUG enables stack traces.
  sourcemap: true,
  sourcesContent: false,
  define: {
    BUILD_COMMIT: JSON.stringify(commitOf(root) ?? ""),
    // A string, because JSON is parsed faster than JavaScript.
    BUILT_COMMAND_TREE: JSON.stringify(JSON.stringify(await describeCommands({ ...processIo, env: {} }))),
  },
  plugins: [http, inlined],
  logLevel: "warning",
};
await build(command);

// This is npm's `bin`. Node needs `--` before the script, or it reads the file of an `--env-file` among the user's arguments. A first line
// with `env -S` would fail with BusyBox, so the file starts as a shell script. To JavaScript, its second line is a string and a comment.
const LAUNCHER = ["#!/usr/bin/env /bin/sh", '":" //; exec node -- "$0" "$@"'];
const main = join(commands, "main.js");
writeFileSync(main, [...LAUNCHER, readFileSync(main, "utf8")].join("\n"));
const map = JSON.parse(readFileSync(`${main}.map`, "utf8"));
// Each semicolon of a source map skips a line.
writeFileSync(`${main}.map`, JSON.stringify({ ...map, mappings: ";".repeat(LAUNCHER.length) + map.mappings }));

// The chaos harness patches modules of the daemons, so it is bundled with its own copy of the command. Sharing the chunks above
// would split them further, and slow down every other command.
const actors = ["collect-garbage", "contact-recorder", "informant", "framework", "herd", "executor"];
await build({
  ...command,
  entryPoints: [
    join(root, "chaos/real/main.ts"),
    { in: join(root, "src/cli/main.ts"), out: "mesarch" },
    ...actors.map((name) => join(root, `chaos/real/actors/${name}.ts`)),
  ],
  outdir: harness,
  entryNames: "[name]",
  chunkNames: "[name]-[hash]",
  sourcemap: false,
  // A module that can also run as a program must not do so when it is inlined into an entry point.
  define: { ...command.define, CHAOS_BUNDLE: "true", "import.meta.main": "false" },
});

// A worker thread or process needs a file of its own, beside the chunk that starts it.
const workers = {
  entryPoints: [
    join(root, "src/frameworks/services/features/routes/acme/order-worker.ts"),
    join(root, "src/ingress/passwords/hash-worker.ts"),
    join(root, "src/agent/containers/channels/copy-worker.ts"),
  ],
  entryNames: "[name]",
  bundle: true,
  packages: "external",
  platform: "node",
  format: "esm",
  target: "node26",
  supported: { using: true },
  logLevel: "warning",
};
for (const outdir of [chunks, harness]) await build({ ...workers, outdir });
