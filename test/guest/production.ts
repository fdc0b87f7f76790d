/** Follows docs/production.md on the guest, with the files and commands of the page itself, for its first host only. */
import { execFile } from "node:child_process";
import { hash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { cp, mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { buildImage, makeLayer } from "../agent/images/image-world.ts";
import type { Guest } from "./guest.ts";

const run = promisify(execFile);
const root = join(import.meta.dirname, "../..");
const page = readFileSync(join(root, "docs/production.md"), "utf8");

/** An image archive with BusyBox, in the guest. */
export const IMAGE = "file:/opt/busybox.tar";

/** Returns the first code block after a phrase of the page. */
function blockAfter(phrase: string): string {
  const start = page.indexOf(phrase);
  const block = start < 0 ? undefined : /^```\w*\n([^]*?)^```/m.exec(page.slice(start))?.[1];
  if (block === undefined) throw new Error(`docs/production.md has no code block after "${phrase}"`);
  return block.replaceAll(/[, ] ?(?:h[23]=)?(?:https:\/\/)?h[23]\.example(?::\d+)?/g, "");
}

/** Installs the package of a built checkout below `prefix`. npm runs on this host, because the guest has no network. */
export async function installPackage(guest: Guest, prefix = "/usr", checkout = root): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-package-"));
  try {
    // npm would build the checkout again.
    const manifest = JSON.parse(await readFile(join(checkout, "package.json"), "utf8"));
    const copy = join(directory, "package");
    // The Java driver's jar may not have been built.
    const paths = manifest.files.filter((path) => existsSync(join(checkout, path)));
    for (const path of paths) await cp(join(checkout, path), join(copy, path), { recursive: true });
    await writeFile(join(copy, "package.json"), JSON.stringify({ ...manifest, scripts: {} }));
    const { stdout: archive } = await run("npm", ["pack", "--silent"], { cwd: copy });
    // A guest that was kept may have it already.
    const installed = `${prefix}/lib/node_modules/mesarch/${hash("sha256", await readFile(join(copy, archive.trim())))}`;
    if (await guest.has(installed)) return;
    const staged = join(directory, "root");
    await run("npm", [
      "install",
      "--global",
      "--prefer-offline",
      "--no-audit",
      "--no-fund",
      "--prefix",
      join(staged, prefix),
      join(copy, archive.trim()),
    ]);
    // Types and source maps are half of the files, and each file takes time in the guest.
    await run("find", [staged, "-type", "f", "(", "-name", "*.map", "-o", "-name", "*.d.*ts", ")", "-delete"]);
    await writeImage(join(directory, "image"), join(staged, "opt"));
    await guest.sh(`rm -rf ${prefix}/lib/node_modules/mesarch`);
    await guest.upload(staged);
    await guest.sh(`touch ${installed}`);
  } finally {
    await rm(directory, { recursive: true });
  }
}

async function writeImage(scratch: string, target: string): Promise<void> {
  const script =
    "mkdir bin etc tmp; cp $BUSYBOX bin; for name in sh cat dd find sleep; do ln -s busybox bin/$name; done; echo root:x:0:0::/:/bin/sh > etc/passwd";
  const [config, layer] = buildImage([await makeLayer(script, "")], { Env: ["PATH=/bin"] }).blobs;
  const manifest = JSON.stringify([{ Config: "config.json", RepoTags: ["busybox:latest"], Layers: ["layer.tar"] }]);
  for (const directory of [scratch, target]) await mkdir(directory, { recursive: true });
  for (const [name, content] of Object.entries({ "config.json": config, "layer.tar": layer, "manifest.json": manifest }))
    await writeFile(join(scratch, name), content);
  await run("tar", ["-C", scratch, "-cf", join(target, "busybox.tar"), "."]);
}

/** Steps 2 to 4 of the page, as far as the guest needs them. Returns the token of a framework that may run as root. */
export async function startCluster(guest: Guest): Promise<string> {
  if (!(await guest.has("/etc/mesarch-etcd"))) await startEtcd(guest);
  if (!(await guest.has("/root/framework.token"))) await startMaster(guest);
  // A guest that was kept has the keeper of the previous package.
  await guest.sh("systemctl stop '*mesarch-agent.service' && systemctl stop mesarch.slice");
  await addAgent(guest, "mesarch-agent");
  return guest.sh("cat /root/framework.token");
}

async function startEtcd(guest: Guest): Promise<void> {
  await guest.sh(`cd "$(mktemp -d)"; (${blockAfter("Create the certificates once")}); cd h1.example; ${blockAfter("Copy each directory")}`);
  await guest.write("/etc/default/etcd", blockAfter("Write `/etc/default/etcd`"));
  await guest.write("/etc/systemd/system/etcd.service.d/override.conf", blockAfter("`systemctl edit etcd`"));
  await guest.sh(`systemctl daemon-reload; ${blockAfter("The package has already started")}`);
}

async function startMaster(guest: Guest): Promise<void> {
  await guest.sh(`[ -e /etc/mesarch.key ] || ${blockAfter("Create the key file")}`);
  await guest.write("/etc/mesarch.yaml", blockAfter("Write `/etc/mesarch.yaml`"));
  await guest.write("/etc/systemd/system/mesarch-master.service", blockAfter("Write `/etc/systemd/system/mesarch-master.service`"));
  await guest.sh("systemctl daemon-reload; systemctl enable --now mesarch-master");
  await guest.until("journalctl -u mesarch-master | grep -q leading");
  const variables = blockAfter("these variables").replace(/^etcdctl .*/m, "");
  await guest.sh(
    `${variables}${blockAfter("Log in as the first admin")}mesarch token create framework guest --user root --user nobody > /root/framework.token`,
  );
}

/** Starts an agent with the unit of the page, with more flags and settings if they are given. */
export async function addAgent(guest: Guest, unit: string, { program = "/usr/bin/mesarch", flags = "", settings = "" } = {}): Promise<void> {
  const text = blockAfter("Write `/etc/systemd/system/mesarch-agent.service`")
    .replace(/^ExecStart=\S+ (.*)/m, `ExecStart=${program} $1 ${flags}\n${settings}`)
    .replaceAll(/(?<=CacheDirectory=|%C\/)mesarch-agent/g, unit);
  await guest.write(`/etc/systemd/system/${unit}.service`, text);
  await guest.sh(`systemctl daemon-reload; systemctl enable ${unit}`);
  await restartAgent(guest, unit);
}

/** Resolves when the new process has started. */
export async function restartAgent(guest: Guest, unit: string): Promise<void> {
  const invocation = await guest.sh(`systemctl restart ${unit}; systemctl show --value -p InvocationID ${unit}`);
  const hasStarted = `journalctl _SYSTEMD_INVOCATION_ID=${invocation} | grep -q 'agent started'`;
  await guest.until(`${hasStarted} || [ "$(systemctl show --value -p InvocationID ${unit})" != ${invocation} ]`);
  await guest.sh(`${hasStarted} || { journalctl -n 20 -u ${unit}; false; }`);
}
