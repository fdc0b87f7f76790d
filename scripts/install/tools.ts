/** The tools of contributors (`tools`). */
import { execFileSync } from "node:child_process";
import { delimiter, join } from "node:path";

export const root = join(import.meta.dirname, "../..");

/** An environment with these programs on its PATH. They are installed when it is first asked for. */
export function withTools(kind: "lint" | "generators"): NodeJS.ProcessEnv {
  execFileSync(join(root, "scripts/install/packages.sh"), [`tools/${kind}`], { stdio: ["ignore", 2, 2] });
  const folders = [root, join(root, "tools", kind)].map((folder) => join(folder, "node_modules/.bin"));
  return { ...process.env, PATH: [...folders, process.env["PATH"]].join(delimiter) };
}
