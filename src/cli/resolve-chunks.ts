/** Speeds up the start of the built command, whose chunks import each other about a thousand times. */
import { registerHooks } from "node:module";

/**
 * For each import, Node would examine the path on disk and search for a package.json. That took a quarter of a command's time.
 * All chunks are modules in this one's directory, so their URLs are known. The sources import no chunks.
 */
export function resolveChunksDirectly(): void {
  const directory = new URL(".", import.meta.url).href;
  registerHooks({
    resolve(specifier, context, next) {
      const isChunk = specifier.startsWith("./chunk-") && context.parentURL?.startsWith(directory) === true;
      return isChunk ? { url: directory + specifier.slice(2), format: "module", shortCircuit: true } : next(specifier, context);
    },
  });
}
