/** Preloaded into each daemon of the soak. On SIGUSR2 it prints the size of its heap and buffers, without garbage and compiled code. */
import { getHeapSpaceStatistics } from "node:v8";
import { SharedParts } from "../../../src/core/registry/shared-parts.ts";
import { collectGarbage } from "../../bench/processes/runtime-stats.ts";

/** V8 discards a standby's unused code, and compiles it again over many minutes after a promotion. Bytecode is in the trusted spaces. */
const CODE_SPACES = /code|trusted/;

/**
 * A master's cache of task parts fills up to about 6 MB and then starts again, which would hide or feign a leak. Its bound has a
 * unit test, so it is emptied before each reading. That requires the daemons to run from the sources.
 */
const caches = new Set<SharedParts>();
const share: SharedParts["share"] = Reflect.get(SharedParts.prototype, "share");
SharedParts.prototype.share = function (this: SharedParts, ...args: Parameters<typeof share>): ReturnType<typeof share> {
  caches.add(this);
  return share.apply(this, args);
};

process.on("SIGUSR2", () => {
  for (const cache of caches) cache.clear();
  caches.clear();
  // Buffers are freed only by the collection after the one that found them unused.
  collectGarbage();
  collectGarbage();
  const spaces = getHeapSpaceStatistics().filter((space) => !CODE_SPACES.test(space.space_name));
  const dataBytes = spaces.reduce((sum, space) => sum + space.space_used_size, 0);
  console.log(`heap ${dataBytes + process.memoryUsage().arrayBuffers}`);
});
