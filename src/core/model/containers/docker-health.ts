/** Docker's health checks, which Compose files and images both define. */

/** An absent setting is inherited from the image, or else has Docker's default. */
export interface DockerCheckSettings {
  readonly intervalSeconds?: number | undefined;
  readonly timeoutSeconds?: number | undefined;
  readonly startPeriodSeconds?: number | undefined;
  readonly startIntervalSeconds?: number | undefined;
  readonly retries?: number | undefined;
}

/** With `shell: false`, `value` is the program, and `arguments` begins with its name, as in Mesos. */
export interface CheckCommand {
  readonly value: string;
  readonly shell?: false;
  readonly arguments?: readonly string[];
}

export interface CheckTiming {
  readonly delaySeconds: number;
  readonly gracePeriodSeconds: number;
  readonly intervalSeconds: number;
  readonly timeoutSeconds: number;
  readonly maxConsecutiveFailures: number;
}

/**
 * Docker Compose never kills an unhealthy container, so few files have a `start_period` that covers a database's first start. Here
 * the instance would be killed while it creates its files. The grace period ends with the first success.
 */
const MIN_GRACE_SECONDS = 300;

/** The first source that has a setting decides. As in Docker, zero is the same as absent. */
export function checkTimingOf(...sources: readonly DockerCheckSettings[]): CheckTiming {
  const setting = (name: keyof DockerCheckSettings): number | undefined =>
    sources.map((source) => source[name]).find((value) => Number.isFinite(value) && value! > 0);
  const intervalSeconds = setting("intervalSeconds") ?? 30;
  return {
    delaySeconds: Math.min(intervalSeconds, setting("startIntervalSeconds") ?? 5),
    gracePeriodSeconds: Math.max(setting("startPeriodSeconds") ?? 0, MIN_GRACE_SECONDS),
    intervalSeconds,
    timeoutSeconds: setting("timeoutSeconds") ?? 30,
    maxConsecutiveFailures: setting("retries") ?? 3,
  };
}

/** Returns undefined for `NONE`, and for a test that is not valid. `shell` is the `SHELL` of an image. */
export function checkCommandOf([form, ...argv]: readonly string[], shell: readonly string[] = []): CheckCommand | undefined {
  const [value = ""] = argv;
  if (value === "" || (form !== "CMD" && form !== "CMD-SHELL")) return undefined;
  if (form === "CMD") return { value, shell: false, arguments: argv };
  if (argv.length === 1 && shell.length === 0) return { value };
  // Docker passes further entries of CMD-SHELL to the shell as $0, $1 and so on.
  const whole = [...(shell.length === 0 ? ["/bin/sh", "-c"] : shell), ...argv];
  return { value: whole[0]!, shell: false, arguments: whole };
}
