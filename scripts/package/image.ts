/** Builds an OCI image archive without a container engine: a minimal Debian, and the files of the Debian package on top of it. */
import { createHash } from "node:crypto";
import { createReadStream, createWriteStream, mkdirSync, mkdtempSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";
import { hostArchitecture } from "./architecture.ts";
import type { Build } from "./debian.ts";
import { run } from "./tree.ts";

interface Descriptor {
  readonly mediaType: string;
  readonly digest: string;
  readonly size: number;
}

const RELEASE = "trixie";
const UID = 10_001;
const HOME = "/var/lib/mesarch";
/** The agent fetches URIs with curl. etcd and HAProxy are included so that a cluster needs no other image. */
const PACKAGES = "libatomic1,libstdc++6,ca-certificates,curl,unzip,etcd-server,haproxy";
const OCI = "application/vnd.oci.image";

/** Writes Debian's root file system as a tar archive. */
function writeBase(file: string, env: NodeJS.ProcessEnv): void {
  const args = [
    ...["--quiet", "--variant=essential", `--include=${PACKAGES}`],
    ...["man/*", "locale/*", "info/*", "doc/*"].map((path) => `--dpkgopt=path-exclude=/usr/share/${path}`),
    "--dpkgopt=path-include=/usr/share/doc/*/copyright",
    `--customize-hook=chroot "$1" useradd --uid ${UID} --user-group --home-dir ${HOME} --create-home --skel /dev/null mesarch`,
    // These are copies of the files of the host that builds the image.
    '--customize-hook=rm -f "$1/etc/hostname" "$1/etc/resolv.conf"',
  ];
  // Without a mirror, mmdebstrap uses Debian's own, with its security updates.
  const mirror = process.env["DEBIAN_MIRROR"];
  run("mmdebstrap", [...args, RELEASE, file, ...(mirror === undefined ? [] : [mirror])], { env });
}

/** Returns the path of the archive, in `output`. */
export async function buildImage(debianPackage: string, build: Build, output: string): Promise<string> {
  const scratch = mkdtempSync(join(tmpdir(), "mesarch-image-"));
  try {
    const layers = [join(scratch, "base.tar"), join(scratch, "mesarch.tar")] as const;
    writeBase(layers[0], { ...process.env, SOURCE_DATE_EPOCH: String(build.time) });
    run("sh", ["-c", 'dpkg-deb --fsys-tarfile "$0" > "$1"', debianPackage, layers[1]]);
    const file = join(output, `mesarch_${build.version}_${hostArchitecture()}.oci.tar`);
    await writeArchive(layers, build, join(scratch, "layout"), file);
    return file;
  } finally {
    rmSync(scratch, { recursive: true });
  }
}

/** Writes an OCI image layout to `layout`, and archives it. `layers` are uncompressed tar archives, the lowest first. */
export async function writeArchive(layers: readonly string[], { version, time }: Build, layout: string, file: string): Promise<void> {
  mkdirSync(join(layout, "blobs/sha256"), { recursive: true });
  const pending = join(layout, "pending");
  const store = async (mediaType: string): Promise<Descriptor> => {
    const descriptor = { mediaType, digest: await digestOf(pending), size: statSync(pending).size };
    renameSync(pending, join(layout, pathOf(descriptor)));
    return descriptor;
  };
  const storeJson = (mediaType: string, value: object): Promise<Descriptor> => {
    writeFileSync(pending, JSON.stringify(value));
    return store(mediaType);
  };

  const compressed: Descriptor[] = [];
  for (const layer of layers) {
    await pipeline(createReadStream(layer), createGzip(), createWriteStream(pending));
    compressed.push(await store(`${OCI}.layer.v1.tar+gzip`));
  }
  const platform = { architecture: hostArchitecture(), os: "linux" };
  const config = await storeJson(`${OCI}.config.v1+json`, {
    created: new Date(time * 1000).toISOString(),
    ...platform,
    config: {
      Entrypoint: ["/usr/bin/mesarch"],
      Cmd: ["--help"],
      User: `${UID}:${UID}`,
      WorkingDir: HOME,
      Env: ["PATH=/usr/local/bin:/usr/sbin:/usr/bin", `HOME=${HOME}`],
      Labels: { "org.opencontainers.image.title": "mesarch", "org.opencontainers.image.version": version },
    },
    rootfs: { type: "layers", diff_ids: await Promise.all(layers.map(digestOf)) },
  });
  const mediaType = `${OCI}.manifest.v1+json`;
  const manifest = await storeJson(mediaType, { schemaVersion: 2, mediaType, config, layers: compressed });
  // A tag cannot contain a plus sign.
  const tag = version.split("+")[0]!;
  const annotations = { "org.opencontainers.image.ref.name": tag, "io.containerd.image.name": `docker.io/library/mesarch:${tag}` };
  const files = {
    "oci-layout": { imageLayoutVersion: "1.0.0" },
    "index.json": { schemaVersion: 2, mediaType: `${OCI}.index.v1+json`, manifests: [{ ...manifest, platform, annotations }] },
    // `docker load` reads this file instead of the index.
    "manifest.json": [{ Config: pathOf(config), RepoTags: [`mesarch:${tag}`], Layers: compressed.map(pathOf) }],
  };
  for (const [name, value] of Object.entries(files)) writeFileSync(join(layout, name), JSON.stringify(value));
  const reproducible = ["--sort=name", `--mtime=@${time}`, "--owner=0", "--group=0", "--numeric-owner"];
  run("tar", [...reproducible, "-C", layout, "-cf", file, ...Object.keys(files), "blobs"]);
}

function pathOf({ digest }: Descriptor): string {
  return `blobs/${digest.replace(":", "/")}`;
}

async function digestOf(file: string): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of createReadStream(file)) hash.update(chunk as Buffer);
  return `sha256:${hash.digest("hex")}`;
}
