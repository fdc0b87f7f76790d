/** Builds the variables that point CUDA programs to their GPUs. This matters where a plain process can open every GPU, as with cgroup v2. */
import { type Device, numberOf, type RunDevices } from "./gpus.ts";

/**
 * CUDA numbers the devices that a process can open from 0, so indexes are given only where nothing is `enforced`. A UUID is right
 * in either case.
 */
export function gpuEnvironment(devices: RunDevices | undefined, enforced: boolean): Readonly<Record<string, string>> {
  const isGpu = (device: Device): boolean => numberOf(device) >= 0;
  const own = devices?.own.filter(isGpu) ?? [];
  if (own.length === 0 || enforced) return {};
  if (own.every(({ uuid }) => uuid !== undefined)) return { CUDA_VISIBLE_DEVICES: own.map(({ uuid }) => uuid).join(",") };
  const all = [...own, ...devices!.withheld].map(numberOf).toSorted((a, b) => a - b);
  return { CUDA_DEVICE_ORDER: "PCI_BUS_ID", CUDA_VISIBLE_DEVICES: own.map((device) => all.indexOf(numberOf(device))).join(",") };
}
