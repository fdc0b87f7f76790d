/** Passes the arguments and secrets of a build in the builder's environment, because every user of the machine can read its command line. */
import type { Build } from "../compose/local-images.ts";

const ARGUMENT = /^--build-arg=([A-Za-z_]\w*)=(.*)$/s;
const SECRET = /^(--secret=id=[^,]*,env=)(.*)$/s;

/** The variables that configure a builder or a program that it starts. A project must not set them, because some make a program load code. */
const SETTINGS = [
  /^(?:_|LD_|DYLD_|GLIBC_|MALLOC_|BASH|DOCKER|BUILDX|BUILDKIT|BUILDAH|PODMAN|CONTAINER|STORAGE_|REGISTRY_AUTH|SNAP|EXPERIMENTAL_|MESARCH_)/i,
  /^(?:XDG_|DBUS_|GIT_|SSH_|SSL_|OPENSSL_|OTEL_|CLOUDSDK_|PYTHON|PERL|RUBY|LC_)/i,
  /^(?:ENV|IFS|PS4|SHELL|SHELLOPTS|USER|LANG|TZ|TERM|TMP|TEMP|GO(?:DEBUG|GC|MAXPROCS|MEMLIMIT|TRACEBACK)|SOURCE_DATE_EPOCH)$/i,
  /(?:PATH|HOME|DIR|_FILE|_CONFIG|_OPTIONS|_OPTS|_PROXY)$/i,
];

export interface BuilderInput {
  readonly options: readonly string[];
  readonly environment: NodeJS.ProcessEnv;
}

/**
 * A builder reads an argument without a value from the variable of the same name. So an argument that is named like one of the
 * builder's settings stays on the command line, unless `inherited` has that value already. A secret can use any variable.
 */
export function withValuesInEnvironment(build: Pick<Build, "options" | "environment">, inherited: NodeJS.ProcessEnv): BuilderInput {
  const environment = new Map<string, string | undefined>();
  const options = build.options.map((option, index) => {
    const [, prefix, variable] = SECRET.exec(option) ?? [];
    if (variable !== undefined) {
      environment.set(`BUILDKIT_SECRET_${index}`, build.environment?.[variable]);
      return `${prefix}BUILDKIT_SECRET_${index}`;
    }
    const [, name, value] = ARGUMENT.exec(option) ?? [];
    if (name === undefined || (inherited[name] !== value && SETTINGS.some((pattern) => pattern.test(name)))) return option;
    environment.set(name, value);
    return `--build-arg=${name}`;
  });
  return { options, environment: Object.fromEntries(environment) };
}
