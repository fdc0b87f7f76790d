/** Reads how much memory the host can still give to its programs. */
import { existsSync, readFileSync } from "node:fs";
import type { MemorySupply } from "./memory-shortage.ts";

const ZFS_CACHE_STATS = "/proc/spl/kstat/zfs/arcstats";

/** Returns undefined if the files cannot be read, as when the agent has run out of descriptors. `swaps` is false if runs may not use swap. */
export function readHostMemory(swaps: boolean): MemorySupply | undefined {
  try {
    const zfsStats = existsSync(ZFS_CACHE_STATS) ? readFileSync(ZFS_CACHE_STATS, "latin1") : "";
    return hostMemoryOf(readFileSync("/proc/meminfo", "latin1"), zfsStats, swaps);
  } catch {
    return undefined;
  }
}

/** `MemAvailable` includes neither free swap nor the cache of ZFS, which shrinks on demand to `c_min`. */
export function hostMemoryOf(meminfo: string, zfsStats: string, swaps: boolean): MemorySupply {
  const bytesOf = (name: string): number => 1024 * lastNumber(meminfo, `${name}:`);
  const swapBytes = swaps ? bytesOf("SwapFree") : 0;
  const cacheBytes = Math.max(0, lastNumber(zfsStats, "size") - lastNumber(zfsStats, "c_min"));
  return {
    totalBytes: bytesOf("MemTotal"),
    availableBytes: bytesOf("MemAvailable") + swapBytes + cacheBytes,
    swaps: swaps && bytesOf("SwapTotal") > 0,
    swapBytes: bytesOf("SwapTotal"),
  };
}

/** The memory that the kernel's OOM killer counts for a process, without the files that it would reclaim first. 0 if it has exited. */
export function readProcessMemory(pid: number): number {
  try {
    const status = readFileSync(`/proc/${pid}/status`, "latin1");
    return 1024 * (lastNumber(status, "RssAnon:") + lastNumber(status, "RssShmem:") + lastNumber(status, "VmSwap:"));
  } catch {
    return 0;
  }
}

/** Returns the last number in the line that starts with `name`, or 0 without such a line. */
function lastNumber(text: string, name: string): number {
  return Number(new RegExp(`^${name}\\s.*?(\\d+)(?: kB)?$`, "m").exec(text)?.[1] ?? 0);
}
