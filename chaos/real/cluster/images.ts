/**
 * Task images in the format of `docker save`. They contain mount points for the host's programs, and random padding so that
 * unpacking takes some time.
 */
import { createHash, randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "../host/tools.ts";

const COUNT = 3;
const BALLAST_BYTES = 8 * 2 ** 20;
/** The directories that a shell needs. */
const PROGRAMS = ["/bin", "/lib", "/lib64", "/usr"];

/** Directories of the host that a task in such an image needs. */
export const mountedPrograms: readonly string[] = PROGRAMS.filter((path) => existsSync(path));

/** Returns the paths of all image archives, which are derived from the run's witness directory. */
export function imageFiles(witnesses: string): readonly string[] {
  return Array.from({ length: COUNT }, (_, index) => `${witnesses}-image-${index + 1}.tar`);
}

export async function makeImages(witnesses: string): Promise<void> {
  for (const file of imageFiles(witnesses)) {
    const parts = `${file}.parts`;
    const root = join(parts, "root");
    for (const path of [...mountedPrograms, "/etc", "/tmp"]) mkdirSync(join(root, path), { recursive: true });
    writeFileSync(join(root, "ballast"), randomBytes(BALLAST_BYTES));
    const layer = join(parts, "layer.tar");
    await run("tar", ["-C", root, "-cf", layer, "."]);
    const architecture = { x64: "amd64" }[process.arch as string] ?? process.arch;
    const diffIds = [`sha256:${createHash("sha256").update(readFileSync(layer)).digest("hex")}`];
    writeFileSync(
      join(parts, "config.json"),
      JSON.stringify({ architecture, os: "linux", config: {}, rootfs: { type: "layers", diff_ids: diffIds } }),
    );
    writeFileSync(join(parts, "manifest.json"), JSON.stringify([{ Config: "config.json", RepoTags: ["witness:latest"], Layers: ["layer.tar"] }]));
    await run("tar", ["-C", parts, "-cf", file, "manifest.json", "config.json", "layer.tar"]);
    rmSync(parts, { recursive: true });
  }
}
