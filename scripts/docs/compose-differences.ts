/**
 * The intended differences between Docker Compose and mesarch. docs/reference/compose-keys.md has them as a table, and
 * `scripts/interop podman` checks them. A fault does not belong here.
 */

export interface ComposeDifference {
  /** The two cells of the manual's table. */
  readonly keys: string;
  readonly here: string;
  /** Matches what `apply` prints about it. Absent if no project of the suite is affected. */
  readonly named?: RegExp;
  /** Each matches lines of test/interop/podman/compare.ts. Absent if a probe cannot see the difference. */
  readonly seen?: readonly RegExp[];
}

export const COMPOSE_DIFFERENCES: readonly ComposeDifference[] = [
  {
    keys: "any service",
    here: "A restart after a crash creates a new container, so files outside volumes are lost. Docker keeps them until the container is recreated",
    named: /begins with the image's files again/,
    seen: [/^crash processes\/plain file \/m\/outside-volumes: .* => \(absent\)$/],
  },
  {
    keys: "`environment`, mounts",
    here: "Containers also get variables that begin with `MESOS_` and `MESARCH_`, `COMPOSE_SECRETS_DIGEST` with secrets, `PWD` with `init`, and `LANG=C.UTF-8` with `tty` unless it is set. mesarch has its own mounts below `/mnt/mesos`, `/.mesarch` and `/.mesarch-init`",
    named: /containers get further variables/,
    seen: [
      / variable (MESOS_\w+|MESARCH_\w+|COMPOSE_SECRETS_DIGEST): \(absent\) => /,
      / processes\/replaced variable PWD: \(absent\) => /,
      / processes\/emptied variable LANG: \(absent\) => C\.UTF-8$/,
      / mount \/(mnt\/mesos|\.mesarch|\.mesarch-init)\/\S+: \(absent\) => /,
    ],
  },
  {
    keys: "`deploy.resources`",
    here: "By default 0.1 cpus and 256 MiB are reserved. Placement counts only reservations. The reservations also decide a service's share of the processors, and which service the kernel kills first when its host lacks memory. Without `pids_limit`, a container may have 15 % of the host's processes. See [memory](../apps/compose.md#memory)",
    named: /follow deploy\.resources\.reservations/,
    seen: [/ cgroup cpu\.(shares|weight): /, / oom score: 0 => 9\d\d$/, / cgroup pids\.max: max => \d+$/],
  },
  {
    keys: "`mem_limit`",
    here: "Swap is not limited unless you set `memswap_limit`. Docker allows as much swap as memory",
    named: /does not limit swap/,
    seen: [/ limits\/deploy cgroup memory\.(memsw\.limit_in_bytes|swap\.max): \d+ => (9223372036854771712|max)$/],
  },
  {
    keys: "`depends_on`",
    here: "A service that others await with `service_completed_successfully` becomes a [release step](../apps/releases.md#a-step-of-a-group): it runs once before they are deployed. So does a service with `deploy.mode: replicated-job`",
    named: /this is a release step/,
  },
  {
    keys: "`restart` of a release step",
    here: "A step that fails is not repeated, whatever its policy. In Docker, such a step often retries until its database is up. So here, a step with a `restart` policy waits until its dependencies are healthy",
  },
  {
    keys: "no `restart`",
    here: "It acts like `on-failure`. An instance stays ended after it exits with 0, as in Docker. But it is replaced if it fails, or if its host is lost or drained",
    named: /without restart, an instance that fails/,
    seen: [/^crash restarts\/unset-1 instances: \(absent\) => 1$/],
  },
  {
    keys: '`restart: "no"`',
    here: "It acts like `on-failure`, because an instance that fails is always restarted, without a limit",
    named: /is started again if it fails/,
    seen: [/^crash restarts\/never-1 instances: \(absent\) => 1$/],
  },
  {
    keys: "`restart: on-failure`",
    here: "`apply` does not start an instance that has ended with 0, unless it changes the service. Use `mesarch service restart`",
    named: /leaves it ended/,
    seen: [/^update restarts\/(unset|never|on-failure)-0 instances: 1 => \(absent\)$/],
  },
  {
    keys: "`healthcheck`",
    here: "An unhealthy instance is replaced. A new instance has at least 5 minutes to pass its first check, and until then is checked every `start_interval`, but at most once a second. As in Docker, settings that the file leaves out come from the image's `HEALTHCHECK`, unless `disable` is set",
    named: /is replaced if it fails the health check/,
  },
  {
    keys: "`replicas`",
    here: "If the file has no `replicas`, a service that you have [scaled](../apps/services.md#scaling) keeps its number of instances when you apply the file again. With [`x-mesarch.autoscale`](../apps/autoscaling.md), `replicas` is only the number with which the service starts",
  },
  {
    keys: "`update_config`",
    here: "By default, a new instance starts before the old one stops (`order: start-first`). With writable volumes, a `mac_address` or the host's network, the old instance stops first. `parallelism` does not grow when you scale the service. A new instance must stay ready for `delay` or `monitor`, whichever is longer, before the update continues",
    named: /starts the new instance before the old one stops/,
  },
  {
    keys: "`placement`",
    here: "`node.labels.NAME` is an agent's attribute. A `spread` is the constraint `GROUP_BY`",
  },
  {
    keys: "`user`, `cap_add`, `privileged`, host paths",
    here: "A tenant's containers are [restricted](../cluster/tenants.md#restricted-tasks). They run as the tenant's user, so choose images that need no root, such as `nginxinc/nginx-unprivileged`",
  },
  {
    keys: "`networks`",
    here: "A name such as `db` resolves in no other project. To reach another project over an `external` network, use a full name such as `db.other-project.services.mesarch`",
  },
  {
    keys: "several `networks`",
    here: "The container has one interface and one address for all of them",
    named: /one interface with one address/,
    seen: [/ networks\/app interfaces: 2 => 1$/],
  },
  {
    keys: "an alias that leads to different services in a client's networks",
    here: "The client gets the addresses of all of them. Docker answers from only one network",
    named: /the name store leads to all of/,
  },
  {
    keys: "`network_mode: host`",
    here: "The project's other services resolve the service's name, to its host. In Docker they do not",
    named: /the other services resolve its name/,
  },
  {
    keys: "`nocopy`",
    here: "The new volume belongs to the container's user, and in Docker to root",
    named: /belongs to the container's user/,
    seen: [/ volumes\/own file \/m\/uncopied: \S+ 0:0 rw => \S+ 1234:1234 rw$/],
  },
  {
    keys: "`volumes_from`",
    here: "Gives the volumes that the file lists for that service, but not the `VOLUME`s of its image",
    named: /gives only the volumes that the file lists/,
  },
  {
    keys: "a local text file without `:ro`",
    here: "The container gets a read-only copy. If it writes to the file, mount the file's directory",
    named: /gets a read-only copy of \.\/settings\.ini/,
    seen: [/ local-files\/data file \/m\/settings\.ini: (\S+ \S+) rw (\w+) => \1 ro \2$/],
  },
  {
    keys: "`ipv4_address`, `ipv6_address`",
    here: "The container does not get that address. If a service relies on the address, for example in a variable, `apply` refuses the file. Use the service's name instead",
  },
  {
    keys: "`network_mode: service:…`, volume drivers, hooks, Docker's socket",
    here: "Refused, with a remedy",
  },
  {
    keys: "a file of a writable local directory that a container has changed",
    here: "`apply` sends local edits only with `--overwrite`. See [local directories](../apps/compose.md#local-directories)",
    named: /\.\/data /,
    seen: [/^update local-files\/data file \/m\/data\/seed: (.*) two => \1 written$/],
  },
];
