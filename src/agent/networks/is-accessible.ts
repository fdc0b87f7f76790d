import { access } from "node:fs/promises";

/** Whether the path exists and, if `mode` is given, permits that access. See access(2). */
export async function isAccessible(path: string, mode?: number): Promise<boolean> {
  try {
    await access(path, mode);
    return true;
  } catch {
    return false;
  }
}
