/** Runs `mesarch` with this process's arguments. It answers each message with the longest turn of its event loop since the previous one. */

export interface LongestTurn {
  /** CPU time of the main thread, so that other load on the machine has little effect. */
  readonly ms: number;
}

let longestMs = 0;
let before = process.threadCpuUsage();
setInterval(() => {
  const { user, system } = process.threadCpuUsage(before);
  before = process.threadCpuUsage();
  longestMs = Math.max(longestMs, (user + system) / 1_000);
}, 1).unref();

process.on("message", () => {
  process.send?.({ ms: longestMs } satisfies LongestTurn);
  longestMs = 0;
});
process.on("disconnect", () => process.exit(0));
process.send?.({ ms: 0 } satisfies LongestTurn);
await import("../../../src/cli/main.ts");
