/**
 * For Node's `--import`. The main module is from this checkout, but its imports are resolved as if it were the file that
 * `MESARCH_BENCH_AS` names. So it measures another checkout, which may lack that program or have an older one.
 */
import { realpathSync } from "node:fs";
import { registerHooks } from "node:module";
import { pathToFileURL } from "node:url";

const main = pathToFileURL(realpathSync(process.argv[1]!)).href;
const other = pathToFileURL(process.env["MESARCH_BENCH_AS"]!).href;

registerHooks({ resolve: (specifier, context, next) => next(specifier, context.parentURL === main ? { ...context, parentURL: other } : context) });
