/** Packs and checks the npm package of a built checkout. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { withTools } from "../install/tools.ts";
import { run, Tree } from "./tree.ts";

/** Returns the path of the archive, in `output`. Throws if publint or attw find a problem. */
export function buildNpm(root: string, output: string): string {
  const manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as { files: string[]; scripts: object };
  const copy = new Tree(mkdtempSync(join(tmpdir(), "mesarch-npm-")));
  try {
    // npm runs `prepare` even with --ignore-scripts, so it packs a copy without that script.
    copy.copyBelow(".", root, ["LICENSE", ...manifest.files.filter((path) => existsSync(join(root, path)))]);
    copy.write("package.json", `${JSON.stringify({ ...manifest, scripts: undefined }, undefined, 2)}\n`);
    const file = join(
      output,
      run("npm", ["pack", "--silent", "--offline", "--no-update-notifier", `--pack-destination=${output}`], { cwd: copy.root }),
    );
    const env = withTools("package");
    execFileSync("publint", ["--strict", file], { env, stdio: ["ignore", 2, 2] });
    // The package has only ES modules, which Node can also `require`.
    execFileSync("attw", ["--profile=esm-only", "--no-definitely-typed", file], { env, stdio: ["ignore", 2, 2] });
    return file;
  } finally {
    rmSync(copy.root, { recursive: true });
  }
}
