import { access } from "node:fs/promises";

/** Like `existsSync`, without blocking the event loop. */
export function isPresent(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  );
}
