/** Runs the user's docker, podman or buildah to get the archive of an image. */
import { writeFile } from "node:fs/promises";
import { MesarchError } from "../../util/base/errors.ts";
import { withoutSettings } from "../../util/base/without-settings.ts";
import { BULK_TIMEOUT_MS, failureReason, ProgramError, runProgram, TOOL_TIMEOUT_MS } from "../../util/programs/run-program.ts";
import type { Build } from "../compose/local-images.ts";
import type { Io } from "../io.ts";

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

export class Builder {
  readonly #program: BuilderName;
  readonly #io: Io;
  readonly #signal: AbortSignal;

  private constructor(program: BuilderName, io: Io, signal: AbortSignal) {
    this.#program = program;
    this.#io = io;
    this.#signal = signal;
  }

  /** Takes the first program that works. Docker may be installed without a running engine. */
  static async find(chosen: BuilderName | undefined, io: Io, signal: AbortSignal): Promise<Builder> {
    const reasons: string[] = [];
    for (const program of chosen === undefined ? BUILDERS : [chosen]) {
      try {
        await runProgram(program, ["info"], { timeoutMs: TOOL_TIMEOUT_MS, env: environmentOf(io), signal });
        return new Builder(program, io, signal);
      } catch (error) {
        signal.throwIfAborted();
        reasons.push(error instanceof ProgramError ? `${program} fails: ${failureReason(error).split("\n").at(-1)}` : `${program} is not installed`);
      }
    }
    throw new MesarchError("refused", `this machine cannot build images: ${reasons.join("; ")}`, {
      remedy: "Install one of these programs, or build elsewhere and name the archive, as in image: ./app.tar.",
    });
  }

  /** The image stays in the program's store under `tag`, so that the next build finds its layers. */
  async build({ context, options, environment, dockerfile, platform }: Build, tag: string, architecture: string, archive: string): Promise<void> {
    const file = `${archive}.Dockerfile`;
    if (dockerfile !== undefined) await writeFile(file, dockerfile);
    const own = [`--platform=${platform ?? `linux/${architecture}`}`, `--tag=${tag}`, ...(dockerfile === undefined ? [] : [`--file=${file}`])];
    await this.#run([...COMMANDS[this.#program].build, ...own, ...options, context], `the build of ${context}`, environment);
    await this.save(tag, archive);
  }

  save(image: string, archive: string): Promise<void> {
    return this.#run(COMMANDS[this.#program].save(image, archive), `the export of ${image}`);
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
