/** Builds the Debian package from a built checkout. docs/start/install.md describes what it contains. */
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { DAEMONS, unitFile } from "../../src/cli/daemons/systemd-units.ts";
import { SYSCTL_TEXT } from "../../src/cli/host/mtu-probing.ts";
import { licenseNotices, notice, runtimePackages } from "../build/licenses.ts";
import { type Architecture, hostArchitecture, nodeRelease } from "./architecture.ts";
import { exampleConfig } from "./example-config.ts";
import { run, Tree } from "./tree.ts";

export interface Build {
  /** As `mesarch --version` prints it. */
  readonly version: string;
  /** The time of the commit, in seconds. It is the time of every file, so that building a commit again gives the same bytes. */
  readonly time: number;
}

const FILES = "usr/lib/mesarch/files";
const DOC = "usr/share/doc/mesarch";
const JAR = "drivers/java/target/mesarch-mesos-driver.jar";
const COMPLETIONS = {
  bash: "usr/share/bash-completion/completions/mesarch",
  zsh: "usr/share/zsh/vendor-completions/_mesarch",
  fish: "usr/share/fish/vendor_completions.d/mesarch.fish",
};

const template = (name: string): string => readFileSync(join(import.meta.dirname, "debian", name), "utf8");

/** Puts the time before the commit, because apt must be able to order the builds of one release. */
export function debianVersion({ version, time }: Build): string {
  const [release = "", commit] = version.split("+");
  const stamp = new Date(time * 1000).toISOString().replaceAll(/\D/g, "").slice(0, 14);
  return `${release.replace("-", "~")}+${stamp}${commit === undefined ? "" : `.${commit}`}`;
}

/** Returns the path of the package, in `output`. */
export function buildDebian(root: string, build: Build, output: string, architecture: Architecture): string {
  const tree = new Tree(mkdtempSync(join(tmpdir(), "mesarch-deb-")));
  try {
    addProgram(tree, root, architecture);
    addManual(tree, root, build);
    addIntegration(tree, build);
    const file = join(output, `mesarch_${debianVersion(build)}_${architecture}.deb`);
    pack(tree, build, file, architecture);
    return file;
  } finally {
    rmSync(tree.root, { recursive: true });
  }
}

/** Node is the only file that depends on the architecture. */
function addProgram(tree: Tree, root: string, architecture: Architecture): void {
  const release = nodeRelease(root, architecture);
  tree.copyFile(join(release, "bin/node"), `${FILES}/node`);
  const packages = runtimePackages(root);
  const outermost = packages.filter((folder) => !folder.includes("/node_modules/"));
  tree.copyBelow(FILES, root, [
    "package.json",
    "dist/src/cli/main.js",
    "dist/src/cli/main.js.map",
    "dist/src/bundle",
    "dist/src/chaos",
    "dist/src/ui",
    ...outermost,
  ]);
  // Types, sources and source maps are most of the files, and Node loads none of them.
  const unused = ["*.ts", "*.mts", "*.cts", "*.map", "*.md", "*.html", ".*"].flatMap((pattern) => ["-o", "-name", pattern]);
  run("find", [
    join(tree.root, FILES, "node_modules"),
    "-type",
    "f",
    "(",
    "-false",
    ...unused,
    ")",
    "-delete",
    "-o",
    "-type",
    "d",
    "-empty",
    "-delete",
  ]);
  run("find", [join(tree.root, FILES), "-type", "f", "!", "-name", "node", "-exec", "chmod", "a-x", "{}", "+"]);
  if (existsSync(join(root, JAR))) {
    // `mesarch classpath` follows the link, so the path that it prints outlasts an upgrade.
    tree.copyFile(join(root, JAR), "usr/share/java/mesarch-mesos-driver.jar");
    tree.link(`${FILES}/${JAR}`, "/usr/share/java/mesarch-mesos-driver.jar");
  }
  const node = notice(`Node.js ${process.version}`, readFileSync(join(release, "LICENSE"), "utf8"));
  tree.write(`${DOC}/third-party-licenses.txt`, node + licenseNotices(root, packages) + readFileSync(join(root, "dist/src/ui-licenses.txt"), "utf8"));
  // For the host's architecture, this also shows that the copy runs.
  const runner = architecture === hostArchitecture() ? join(tree.root, FILES, "node") : process.execPath;
  const program = [join(tree.root, FILES, "dist/src/cli/main.js"), "completion"];
  for (const [shell, path] of Object.entries(COMPLETIONS)) tree.write(path, `${run(runner, [...program, shell], { env: {} })}\n`);
}

function addManual(tree: Tree, root: string, build: Build): void {
  // Only tracked files: an example that was run leaves downloads behind.
  const tracked = (folder: string, ...paths: string[]): string[] => run("git", ["ls-files", ...paths], { cwd: join(root, folder) }).split("\n");
  tree.copyBelow(DOC, root, tracked(".", "CHANGELOG.md", "README.md", "SECURITY.md", "docs", "examples", "proto"));
  tree.copyBelow("usr/share/mesarch", join(root, "examples"), tracked("examples", "monitoring"));
  tree.write("usr/share/man/man1/mesarch.1.gz", gzipSync(template("mesarch.1"), { level: 9 }));
  const date = new Date(build.time * 1000).toUTCString().replace("GMT", "+0000");
  const changelog = `mesarch (${debianVersion(build)}) unstable; urgency=medium\n\n  * docs/upgrade/README.md lists the changes.\n\n -- ${maintainer()}  ${date}\n`;
  tree.write(`${DOC}/changelog.gz`, gzipSync(changelog, { level: 9 }));
  tree.write(`${DOC}/copyright`, template("copyright"));
}

/** Adds the command, the units and the configuration. */
export function addIntegration(tree: Tree, build: Build): void {
  tree.write("usr/bin/mesarch", template("mesarch"), 0o755);
  tree.write(`${FILES}/VERSION`, `${build.version}\n`);
  tree.write("usr/share/lintian/overrides/mesarch", template("lintian-overrides"));
  tree.write("usr/lib/sysctl.d/60-mesarch.conf", SYSCTL_TEXT);
  for (const daemon of DAEMONS) {
    tree.write(`usr/lib/systemd/system/mesarch-${daemon}.service`, unitFile(daemon));
    // The package does not own the files that the units read, so an upgrade never asks about changes to them.
    tree.write(`etc/mesarch/${daemon}.yaml.example`, exampleConfig(daemon));
  }
  for (const unit of ["mesarch-drill.service", "mesarch-drill.timer"])
    tree.write(`usr/lib/systemd/system/${unit}`, readFileSync(join(import.meta.dirname, "../../examples/monitoring", unit), "utf8"));
}

/** Adds the control files to a tree, and writes the archive. */
export function pack(tree: Tree, build: Build, file: string, architecture: Architecture = hostArchitecture()): void {
  const cwd = tree.root;
  run("chmod", ["-R", "u+w,go=u-w,a-s", cwd]);
  const checksums = run("sh", ["-c", "find usr -type f -print0 | LC_ALL=C sort -z | xargs -0 md5sum"], { cwd });
  const fields = {
    Version: debianVersion(build),
    Architecture: architecture,
    Maintainer: maintainer(),
    "Installed-Size": Number.parseInt(run("du", ["-sk", "--apparent-size", cwd])),
  };
  const lines = Object.entries(fields).map(([name, value]) => `${name}: ${value}\n`);
  tree.write("DEBIAN/control", `Package: mesarch\n${lines.join("")}${template("control")}`);
  tree.write("DEBIAN/md5sums", `${checksums}\n`);
  tree.write("DEBIAN/conffiles", DAEMONS.map((daemon) => `/etc/mesarch/${daemon}.yaml.example\n`).join(""));
  for (const script of ["postinst", "prerm", "postrm"])
    tree.write(`DEBIAN/${script}`, `${template("common.sh")}\n${template(`${script}.sh`)}`, 0o755);
  run("chmod", ["-R", "go=u-w", join(cwd, "DEBIAN")]);
  const env = { ...process.env, SOURCE_DATE_EPOCH: String(build.time) };
  run("dpkg-deb", ["--root-owner-group", "-Zgzip", "-z6", "--build", cwd, file], { env });
}

function maintainer(): string {
  const { DEBFULLNAME: name = "mesarch maintainers", DEBEMAIL: email = "maintainers@mesarch.invalid" } = process.env;
  return `${name} <${email}>`;
}
