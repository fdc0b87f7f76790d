/** Runs a project of the comparison, on podman and on mesarch. Each has an isolated host, with the project in /root/NAME. */
import { join } from "node:path";
import type { AppCluster } from "../../support/clusters/app-cluster/cluster.ts";
import { installContainerTools } from "../../support/hosts/container-tools.ts";
import { eventually } from "../../support/time/eventually.ts";
import type { IsolatedHost } from "../../support/hosts/isolated-hosts.ts";
import { DOCKER_DEFAULTS } from "./corrections.ts";
import { COMPOSE_FILES, type Project } from "./project.ts";

export const DOCKER_COMPOSE = join(import.meta.dirname, "../../../.tools/docker-compose/bin/docker-compose");

export interface Engine {
  readonly host: IsolatedHost;
  /** Starts or updates the project, and returns the output. */
  up(project: Project): Promise<string>;
  /** Whether the service has ended, and will not be started again. */
  hasEnded(project: Project, service: string): Promise<boolean>;
  down(project: Project): Promise<void>;
}

const PODMAN_FILES = {
  "containers.conf": `
[containers]
cgroups = "no-conmon"
log_driver = "k8s-file"
${DOCKER_DEFAULTS.map(({ setting }) => setting).join("\n")}
[network]
network_backend = "netavark"
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "file"`,
  "storage.conf": '[storage]\ndriver = "vfs"\ngraphroot = "/var/lib/containers/storage"\nrunroot = "/run/containers/storage"',
  "policy.json": JSON.stringify({ default: [{ type: "insecureAcceptAnything" }] }),
  "registries.conf": '[[registry]]\nlocation = "registry.example"\ninsecure = true',
};

/** mesarch needs podman too, for builds. Its locks are in /dev/shm, which the host would otherwise share with this machine. */
export async function configurePodman(host: IsolatedHost): Promise<void> {
  for (const [name, text] of Object.entries(PODMAN_FILES)) host.write(`/etc/containers/${name}`, `${text}\n`);
  await host.sh("mount -t tmpfs -o size=32m,nosuid,nodev,noexec shm /dev/shm");
}

/**
 * Docker Compose itself drives podman, through podman's implementation of Docker's API. Debian 12's podman-compose silently ignores
 * many keys, such as aliases, configs, dns, group_add and the conditions of depends_on.
 */
export class Podman implements Engine {
  readonly host: IsolatedHost;

  private constructor(host: IsolatedHost) {
    this.host = host;
  }

  static async start(host: IsolatedHost): Promise<Podman> {
    host.write("/etc/resolv.conf", `nameserver ${host.address}\n`);
    await installContainerTools(host);
    await configurePodman(host);
    await host.sh("mkdir -p /var/log; podman system service --time 0 unix:///run/podman.sock > /var/log/podman.log 2>&1 &");
    await eventually("podman's socket", () => host.sh("test -S /run/podman.sock"));
    return new Podman(host);
  }

  /** Without systemd, nothing else would run the health checks that `depends_on` awaits. */
  up(project: Project): Promise<string> {
    const check = "for id in $(podman ps --quiet --filter health=starting); do podman healthcheck run $id || true; done";
    return this.host.sh(`rm -f /run/is-up
      while [ ! -e /run/is-up ]; do ${check}; sleep 1; done > /dev/null 2>&1 &
      trap 'touch /run/is-up; wait' EXIT
      ${this.#compose(project)} up --detach --build 2>&1`);
  }

  /** A container that awaits its restart is "stopped". */
  async hasEnded({ name }: Project, service: string): Promise<boolean> {
    const filters = `--filter label=com.docker.compose.project=${name} --filter label=com.docker.compose.service=${service}`;
    return (await this.host.sh(`podman inspect --format '{{.State.Status}}' $(podman ps --all --quiet ${filters})`)) === "exited";
  }

  async down(project: Project): Promise<void> {
    await this.host.sh(`${this.#compose(project)} down --volumes --timeout 0`);
  }

  /** Podman has no BuildKit. */
  #compose({ name, profile }: Project): string {
    const options = [...COMPOSE_FILES.map((file) => `--file ${file}`), ...(profile === undefined ? [] : [`--profile ${profile}`])];
    return `cd ${name}; DOCKER_HOST=unix:///run/podman.sock DOCKER_BUILDKIT=0 ${DOCKER_COMPOSE} ${options.join(" ")}`;
  }
}

export class Mesarch implements Engine {
  readonly host: IsolatedHost;
  readonly #cluster: AppCluster;

  constructor(cluster: AppCluster) {
    this.host = cluster.hosts[0]!;
    this.#cluster = cluster;
  }

  up({ name, profile }: Project): Promise<string> {
    const options = `--publish --build --builder podman --yes --timeout 3m ${profile === undefined ? "" : `--profile ${profile}`}`;
    // One project edits a file that its container has changed, and the comparison needs the result.
    return this.host.sh(`cd ${name}; mesarch service apply ${COMPOSE_FILES.join(" ")} ${options} --no-require-edits 2>&1`);
  }

  async hasEnded({ name }: Project, service: string): Promise<boolean> {
    const { ended = 0 } = await this.#cluster.admin.callServices("GET", `/mesarch/v1/services/${name}/${service}`);
    return ended > 0;
  }

  async down({ name }: Project): Promise<void> {
    await this.host.sh(`mesarch service remove ${name} --yes --timeout 3m`);
  }
}
