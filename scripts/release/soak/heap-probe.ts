/** Preloaded into each daemon of the soak. On SIGUSR2 it prints the size of its heap and buffers, without garbage and compiled code. */
import { getHeapSpaceStatistics } from "node:v8";
import { collectGarbage } from "../../bench/runtime-stats.ts";

/** V8 discards a standby's unused code, and compiles it again over many minutes after a promotion. Bytecode is in the trusted spaces. */
const CODE_SPACES = /code|trusted/;

process.on("SIGUSR2", () => {
  // Buffers are freed only by the collection after the one that found them unused.
  collectGarbage();
  collectGarbage();
  const spaces = getHeapSpaceStatistics().filter((space) => !CODE_SPACES.test(space.space_name));
  const dataBytes = spaces.reduce((sum, space) => sum + space.space_used_size, 0);
  console.log(`heap ${dataBytes + process.memoryUsage().arrayBuffers}`);
});
