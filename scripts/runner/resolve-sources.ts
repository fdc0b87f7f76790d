/**
 * Preloaded into the processes of tests. It resolves relative imports of TypeScript files without examining the disk, which saves a
 * quarter of the time that loading takes. A missing file is then reported as ENOENT.
 */
import { registerHooks } from "node:module";

const RELATIVE_SOURCE = /^\.\.?\/.*\.ts$/;

registerHooks({
  resolve(specifier, context, next) {
    if (!RELATIVE_SOURCE.test(specifier) || context.parentURL === undefined) return next(specifier, context);
    return { url: new URL(specifier, context.parentURL).href, format: "module-typescript", shortCircuit: true };
  },
});
