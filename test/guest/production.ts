/** Follows docs/start/production.md on the guest, for its first host only: the Debian package, then `mesarch setup`. */
import { execFile } from "node:child_process";
import { cp, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { unitFile } from "../../src/cli/daemons/systemd-units.ts";
import { OLDEST_PEER_RELEASE } from "../../src/core/model/releases.ts";
import { Report } from "../../src/wire/gen/mesarch/v1/agents.ts";
import { buildImage, makeLayer } from "../agent/images/image-world.ts";
import type { Guest } from "./guest.ts";

const run = promisify(execFile);
const root = join(import.meta.dirname, "../..");

/** These are in the guest: an image archive with BusyBox, the package, and the same package as a later release. */
export const IMAGE = "file:/opt/busybox.tar";
export const PACKAGE = "/opt/mesarch.deb";
export const NEXT_PACKAGE = "/opt/next.deb";
export const NEXT_RELEASE = "99.0.0";
export const ADDRESS = "10.0.2.15";
export const UNITS = "mesarch-master mesarch-agent mesarch-services mesarch-cron";

/** Copies what `fill` writes below its second argument into the guest. */
async function upload(guest: Guest, fill: (scratch: string, staged: string) => Promise<void>): Promise<void> {
  const scratch = await mkdtemp(join(tmpdir(), "mesarch-package-"));
  try {
    await mkdir(join(scratch, "root/opt"), { recursive: true });
    await fill(scratch, join(scratch, "root"));
    await guest.upload(join(scratch, "root"));
  } finally {
    await rm(scratch, { recursive: true });
  }
}

/** Packs the built checkout. A guest that was kept keeps its packages until /opt/mesarch.deb is deleted. */
export async function uploadPackages(guest: Guest): Promise<void> {
  if (await guest.has(PACKAGE)) return;
  await upload(guest, async (scratch, staged) => {
    const { stdout } = await run(process.execPath, [join(root, "scripts/package/main.ts"), "--no-build", `--output=${scratch}`]);
    const script = `cp "$0" ${staged}${PACKAGE}; dpkg-deb --raw-extract "$0" next; cd next
      sed -i 's/^Version: [^+]*/Version: ${NEXT_RELEASE}/' DEBIAN/control
      sed -i 's/"version": "[^"]*"/"version": "${NEXT_RELEASE}"/' usr/lib/mesarch/files/package.json
      dpkg-deb -Znone --build . ${staged}${NEXT_PACKAGE}`;
    await run("sh", ["-ec", script, stdout.trim()], { cwd: scratch });
    await writeImage(join(scratch, "image"), join(staged, "opt"));
  });
}

/** Puts the shop's images and its Compose file into /root/packages. */
export async function uploadShop(guest: Guest): Promise<void> {
  if (await guest.has("/root/packages")) return;
  await upload(guest, async (_, staged) => {
    await run(join(root, "examples/shop/build-images"), [join(staged, "root/packages")]);
    await cp(join(root, "examples/shop/compose.yaml"), join(staged, "root/packages/compose.yaml"));
  });
}

/** Installs the npm package of a built checkout of release aa42bfb4 below /opt/earlier. npm runs on this host: the guest has no network. */
export async function installEarlier(guest: Guest, checkout: string): Promise<void> {
  await upload(guest, async (scratch, staged) => {
    const manifest = JSON.parse(await readFile(join(checkout, "package.json"), "utf8"));
    const cwd = join(scratch, "package");
    for (const path of manifest.files) await cp(join(checkout, path), join(cwd, path), { recursive: true });
    await reportSupportedRelease(join(cwd, "dist/src/bundle"));
    // npm would build the checkout again.
    await writeFile(join(cwd, "package.json"), JSON.stringify({ ...manifest, scripts: {} }));
    const archive = (await run("npm", ["pack", "--silent"], { cwd })).stdout.trim();
    await run("npm", ["install", "--global", "--prefer-offline", "--no-audit", "--no-fund", `--prefix=${staged}/opt/earlier`, join(cwd, archive)]);
    // Types and source maps are half of the files, and each file takes time in the guest.
    await run("find", [staged, "-type", "f", "(", "-name", "*.map", "-o", "-name", "*.d.*ts", ")", "-delete"]);
  });
}

/** The masters refuse that release's agent, but its tasks can outlast any number of upgrades. To start some, it reports a later version. */
async function reportSupportedRelease(bundle: string): Promise<void> {
  const field = Report.encode(Report.fromPartial({ version: OLDEST_PEER_RELEASE })).finish();
  const [tag, value] = [(field[0]! & 0x7f) | (field[1]! << 7), field.subarray(2)];
  const inReport = /(?=registrationNonce: \w+\.registrationNonce,\s*storedEpoch:)/;
  for (const name of await readdir(bundle)) {
    const code = await readFile(join(bundle, name), "utf8");
    if (!name.endsWith(".js") || !inReport.test(code)) continue;
    return writeFile(join(bundle, name), code.replace(inReport, `_unknownFields: { ${tag}: [Uint8Array.of(${value.join()})] }, `));
  }
  throw new Error("GUEST_EARLIER must be a built checkout of release aa42bfb4");
}

export async function writeImage(scratch: string, target: string): Promise<void> {
  const script =
    "mkdir bin etc tmp; cp $BUSYBOX bin; for name in sh cat dd find sleep; do ln -s busybox bin/$name; done; echo root:x:0:0::/:/bin/sh > etc/passwd";
  const [config, layer] = buildImage([await makeLayer(script, "")], { Env: ["PATH=/bin"] }).blobs;
  const manifest = JSON.stringify([{ Config: "config.json", RepoTags: ["busybox:latest"], Layers: ["layer.tar"] }]);
  for (const directory of [scratch, target]) await mkdir(directory, { recursive: true });
  for (const [name, content] of Object.entries({ "config.json": config, "layer.tar": layer, "manifest.json": manifest }))
    await writeFile(join(scratch, name), content);
  await run("tar", ["-C", scratch, "-cf", join(target, "busybox.tar"), "."]);
}

/** Sets the cluster up, unless a guest that was kept has it. Returns the token of a framework that may run as root. */
export async function startCluster(guest: Guest): Promise<string> {
  await uploadPackages(guest);
  await guest.sh(`[ -e /usr/bin/mesarch ] || dpkg -i ${PACKAGE}; [ -e /etc/mesarch/host.json ] || mesarch setup --address ${ADDRESS}`);
  await guest.sh("systemctl stop mesarch-agent 'unprivileged-*' 'upgraded-*'; systemctl stop mesarch.slice; systemctl start mesarch-agent");
  return guest.sh("mesarch token create agent > /etc/mesarch.token; mesarch token create framework guest --user root --user nobody");
}

/** Starts another agent with the package's unit, and with more flags and settings. */
export async function addAgent(guest: Guest, unit: string, { program = "/usr/bin/mesarch", flags = "", settings = "" } = {}): Promise<void> {
  const command = `${program} agent --masters ${ADDRESS} --require-security --join-token /etc/mesarch.token ${flags}`;
  const text = unitFile("agent")
    .replace(/^ExecStart=.*/m, `ExecStart=${command}\n${settings}`)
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
