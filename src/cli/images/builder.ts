/** Runs the user's docker, podman or buildah to get the archive of an image. */
import { writeFile } from "node:fs/promises";
import { homedir } from "node:os";
import { join } from "node:path";
import { MesarchError } from "../../util/base/errors.ts";
import { withoutSettings } from "../../util/base/without-settings.ts";
import { BULK_TIMEOUT_MS, failureReason, ProgramError, runProgram, TOOL_TIMEOUT_MS } from "../../util/programs/run-program.ts";
import { isTag } from "../compose/image-names.ts";
import type { Build } from "../compose/local-images.ts";
import type { Io } from "../io.ts";
import { withValuesInEnvironment } from "./build-values.ts";

const BUILDERS = ["docker", "podman", "buildah"] as const;
export type BuilderName = (typeof BUILDERS)[number];

interface Commands {
  /** The OCI format has no HEALTHCHECK, and without `--layers` every build gives a new image. */
  readonly build: readonly string[];
  readonly save: (image: string, archive: string) => string[];
}

const save = (image: string, archive: string): string[] => ["save", "--output", archive, image];
const COMMANDS: Readonly<Record<BuilderName, Commands>> = {
  docker: { build: ["build"], save },
  podman: { build: ["build", "--format=docker"], save },
  buildah: {
    build: ["build", "--format=docker", "--layers"],
    save: (image, archive) => ["push", "--quiet", image, `docker-archive:${archive}`],
  },
};

export interface BuildRequest {
  readonly build: Build;
  readonly tags: readonly string[];
  readonly architecture: string;
  /** Images in the builder's store, by the names of additional contexts. */
  readonly contexts: ReadonlyMap<string, string>;
  /** Like `contexts`, but the build also works without them, so an old builder does not get them. */
  readonly pins: ReadonlyMap<string, string>;
  /** It uses an image that only the builder's store has. */
  readonly usesLocalImages: boolean;
  /** A directory for temporary files. */
  readonly scratch: string;
}

export class Builder {
  /** Set if the program cannot use the usual directories for temporary files. That is true of Docker's snap. */
  readonly sharedDirectory: string | undefined;
  readonly #program: BuilderName;
  readonly #io: Io;
  readonly #signal: AbortSignal;
  #help: string | undefined;

  private constructor(program: BuilderName, info: string, io: Io, signal: AbortSignal) {
    this.sharedDirectory = info.includes("Root Dir: /var/snap/docker/") ? join(io.env["HOME"] ?? homedir(), "snap/docker/common") : undefined;
    this.#program = program;
    this.#io = io;
    this.#signal = signal;
  }

  /** Takes the first program that works. Docker may be installed without a running engine. */
  static async find(chosen: BuilderName | undefined, io: Io, signal: AbortSignal): Promise<Builder> {
    const reasons: string[] = [];
    for (const program of chosen === undefined ? BUILDERS : [chosen]) {
      try {
        const { stdout } = await runProgram(program, ["info"], { timeoutMs: TOOL_TIMEOUT_MS, env: environmentOf(io), signal });
        return new Builder(program, stdout, io, signal);
      } catch (error) {
        signal.throwIfAborted();
        reasons.push(error instanceof ProgramError ? `${program} fails: ${failureReason(error).split("\n").at(-1)}` : `${program} is not installed`);
      }
    }
    throw new MesarchError("refused", `this machine cannot build images: ${reasons.join("; ")}`, {
      remedy: "Install one of these programs, or build elsewhere and name the archive, as in image: ./app.tar.",
    });
  }

  async build({ build, tags, architecture, contexts, pins, usesLocalImages, scratch }: BuildRequest): Promise<void> {
    const { context, dockerfile, platform } = build;
    const { options, environment } = withValuesInEnvironment(build, environmentOf(this.#io));
    const file = join(scratch, "Dockerfile");
    if (dockerfile !== undefined) await writeFile(file, dockerfile);
    // A builder of buildx may run in a container. It then keeps its result unless it gets --load, and does not see the engine's images.
    const isBuildx = this.#program === "docker" && (await this.#hasOption("--load"));
    const engine = isBuildx && usesLocalImages ? { BUILDX_BUILDER: (await this.#query(["context", "show"])).trim() || "default" } : {};
    const accepted = pins.size > 0 && (await this.#hasOption("--build-context")) ? [...pins].filter(([name]) => !isBuildx || isTag(name)) : [];
    const images = new Map([...accepted, ...contexts]);
    const isReplaced = (option: string): boolean => images.keys().some((name) => option.startsWith(`--build-context=${name}=`));
    const args = [
      ...COMMANDS[this.#program].build,
      `--platform=${platform ?? `linux/${architecture}`}`,
      ...tags.map((tag) => `--tag=${tag}`),
      ...(isBuildx ? ["--load"] : []),
      ...(dockerfile === undefined ? [] : [`--file=${file}`]),
      ...Array.from(images, ([name, image]) => `--build-context=${name}=docker-image://${image}`),
      ...options.filter((option) => !isReplaced(option) && !(usesLocalImages && option === "--pull")),
    ];
    // The program `docker` may be podman, which would build the OCI format.
    await this.#run([...args, context], `the build of ${context}`, { ...environment, ...engine, BUILDAH_FORMAT: "docker" });
  }

  save(image: string, archive: string): Promise<void> {
    return this.#run(COMMANDS[this.#program].save(image, archive), `the export of ${image}`);
  }

  /** `tag` must be new for each build: podman 4 exits with 0 when it is stopped, and an earlier image would then pass for the result. */
  saveBuilt({ context }: Build, tag: string, archive: string): Promise<void> {
    return this.#run(COMMANDS[this.#program].save(tag, archive), `the build of ${context} left no image, or its export`);
  }

  /** An image that has other names stays. This also runs after an interrupt, and a failure only leaves the tags. */
  async removeTags(tags: readonly string[]): Promise<void> {
    await runProgram(this.#program, ["rmi", ...tags], { timeoutMs: TOOL_TIMEOUT_MS, env: environmentOf(this.#io) }).catch(() => {});
  }

  async #hasOption(option: string): Promise<boolean> {
    this.#help ??= await this.#query(["build", "--help"]);
    return this.#help.split(/\s+/).includes(option);
  }

  /** Returns an empty string if the program fails. */
  async #query(args: readonly string[]): Promise<string> {
    const options = { timeoutMs: TOOL_TIMEOUT_MS, env: environmentOf(this.#io), acceptsAnyStatus: true, signal: this.#signal };
    const { status, stdout } = await runProgram(this.#program, args, options);
    return status === 0 ? stdout : "";
  }

  async #run(args: readonly string[], what: string, added: NodeJS.ProcessEnv = {}): Promise<void> {
    const { status } = await runProgram(this.#program, args, {
      timeoutMs: BULK_TIMEOUT_MS,
      env: environmentOf({ env: { ...this.#io.env, ...added } }),
      onOutput: (text) => void this.#io.stderr.write(text),
      acceptsAnyStatus: true,
      inForeground: true,
      signal: this.#signal,
    });
    if (status === 0) return;
    throw new MesarchError("invalid", `${what} failed: ${this.#program} exited with status ${status}`, {
      remedy: "Its output is above. No service was changed.",
    });
  }
}

/** A build needs none of the cluster's credentials. */
function environmentOf({ env }: Pick<Io, "env">): NodeJS.ProcessEnv {
  return withoutSettings(env, "MESARCH_");
}
