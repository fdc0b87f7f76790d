/** `npm run package`: builds the packages of this checkout, and prints their paths. */
import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { root } from "../install/tools.ts";
import { hostArchitecture, parseArchitecture } from "./architecture.ts";
import { buildDebian } from "./debian.ts";
import { buildImage } from "./image.ts";
import { buildNpm } from "./npm.ts";
import { run } from "./tree.ts";

const USAGE = `usage: npm run package -- [--arch amd64|arm64] [--output DIRECTORY] [--no-build] [deb] [image] [npm]
  deb          the Debian package (the default); needs dpkg-deb
  image        an OCI image archive, and the Debian package that it contains; also needs mmdebstrap
  npm          the npm package, checked by publint and attw
  --arch       the architecture of the Debian package; default: that of this host
  --output     default: dist/packages
  --no-build   use the program and the Java driver as they were last built`;

const progress = (step: string): void => console.error(`package: ${step}`);

async function main(): Promise<void> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    allowNegative: true,
    options: {
      arch: { type: "string" },
      output: { type: "string" },
      build: { type: "boolean", default: true },
      help: { type: "boolean", short: "h" },
    },
  });
  if (values.help === true) return console.log(USAGE);
  const kinds = new Set(positionals.length === 0 ? ["deb"] : positionals);
  if (!kinds.isSubsetOf(new Set(["deb", "image", "npm"]))) throw new Error(USAGE);
  const chosen = values.arch === undefined ? undefined : parseArchitecture(values.arch);
  if (kinds.has("image") && chosen !== undefined && chosen !== hostArchitecture())
    throw new Error(`an image for ${chosen} can be built only on such a host. Build the image there, or leave out "image"`);
  const output = resolve(values.output ?? join(root, "dist/packages"));
  mkdirSync(output, { recursive: true });

  if (values.build) {
    progress("building the program and the Java driver");
    // Files of earlier builds would be packed too.
    execFileSync("sh", ["-c", "rm -rf dist/src && npm run --silent build && scripts/build/prepack.sh"], { cwd: root, stdio: ["ignore", 2, 2] });
  }
  if (kinds.has("npm")) {
    progress("packing and checking the npm package");
    console.log(buildNpm(root, output));
  }
  if (!kinds.has("deb") && !kinds.has("image")) return;
  const build = {
    version: run(process.execPath, [join(root, "dist/src/cli/main.js"), "--version"]),
    time: Number(run("git", ["log", "-1", "--format=%ct"], { cwd: root })),
  };
  const architecture = chosen ?? hostArchitecture();
  progress(`building the Debian package of ${build.version} for ${architecture}`);
  const debianPackage = buildDebian(root, build, output, architecture);
  console.log(debianPackage);
  if (!kinds.has("image")) return;
  progress("building the image; downloading and installing Debian takes a few minutes");
  console.log(await buildImage(debianPackage, build, output));
}

await main().catch((error: NodeJS.ErrnoException) => {
  const isMissing = error.code === "ENOENT" && error.syscall?.startsWith("spawn") === true;
  console.error(`package: ${isMissing ? `${error.path} is not installed` : error.message}`);
  process.exitCode = 1;
});
