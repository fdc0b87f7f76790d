// scripts/build/bundle.js adds the lines that make the built file executable.
// Each disk that hangs holds a few threads, and an agent's journal needs one too. The pool gets its size at its first use.
if (process.argv.includes("agent")) process.env["UV_THREADPOOL_SIZE"] ??= "16";
// All else is imported after this: an older Node may not even get as far as running it.
await import("../sdk/node-version.ts").catch((error: Error) => {
  process.stderr.write(`error: ${error.message}\n`);
  process.exit(64);
});
const args = (await import("./secret-arguments.ts")).takeArguments();
// The built command is few files, which only these tell apart. They take time to read.
if (process.env["MESARCH_DEBUG"]) process.setSourceMapsEnabled(true);
(await import("./user-cache.ts")).useCompileCache(process.env);
(await import("./resolve-chunks.ts")).resolveChunksDirectly();
const [{ delivered, processIo }, { runCli }] = await Promise.all([import("./io.ts"), import("./program.ts")]);

let readerGone = false;
for (const stream of [process.stdout, process.stderr]) {
  stream.on("error", (error: NodeJS.ErrnoException) => {
    // A closed terminal: its SIGHUP is what counts.
    if (error.code === "EIO") return;
    // Lost messages must not end a command halfway, such as a drill whose own fault has filled the disk.
    if (error.code === "ENOSPC" && stream === process.stderr) return;
    if (error.code !== "EPIPE") throw error;
    // A reader that has seen enough (`mesarch task list | head`) is no error. What runs something ends that in order.
    if (process.listenerCount("SIGTERM") === 0) process.exit(0);
    if (!readerGone) process.emit("SIGTERM");
    readerGone = true;
  });
}

const code = await runCli(args, processIo);
await delivered();
// What is open still, such as a connection to a collector that is away, is waited for by nobody.
process.exit(readerGone ? 0 : code);
