/** The configuration of Nomad agents that connect only to each other, on loopback or on isolated hosts. Written for Nomad 1.11. */
import { join } from "node:path";

export const LOOPBACK = "127.0.0.1";
export const HOST_PORTS = { http: 4646, rpc: 4647, serf: 4648 } as const;

/** An allow list, because Nomad's other fingerprinters query Consul, Vault and the metadata services of cloud providers. */
const FINGERPRINTERS = ["arch", "cpu", "host", "memory", "network", "nomad", "signal", "storage"];

export interface AgentSpec {
  readonly name: string;
  readonly role: "server" | "client";
  readonly ports: { readonly http: number; readonly rpc: number; readonly serf: number };
}

/** Returns the content of an agent's JSON configuration file. `directory` belongs to the whole cluster. */
export function agentConfig({ name, role, ports }: AgentSpec, servers: readonly AgentSpec[], directory: string): object {
  return {
    name,
    data_dir: join(directory, name, "data"),
    bind_addr: LOOPBACK,
    ports,
    advertise: { http: address(ports.http), rpc: address(ports.rpc), serf: address(ports.serf) },
    disable_update_check: true,
    disable_anonymous_signature: true,
    reporting: { license: { enabled: false } },
    // Nomad polls Consul even with discovery disabled, so the address is a socket that does not exist.
    consul: { address: absentSocket(directory), auto_advertise: false, server_auto_join: false, client_auto_join: false },
    vault: { enabled: false },
    ...(role === "server" ? serverConfig(servers) : clientConfig(servers)),
  };
}

/** Returns the configuration of an agent that is both server and client, on a host without an outside network. */
export function hostConfig(name: string, ip: string, servers: readonly string[], directory: string): object {
  const { client, ...common } = agentConfig({ name, role: "client", ports: HOST_PORTS }, [], directory) as { client: object };
  return {
    ...common,
    addresses: { rpc: ip, serf: ip },
    advertise: { http: address(HOST_PORTS.http), rpc: ip, serf: ip },
    server: { enabled: true, bootstrap_expect: servers.length, server_join: { retry_join: servers, retry_interval: "1s" } },
    client: { ...client, servers, network_interface: "net0" },
  };
}

/** Returns an agent's whole environment. Inherited variables could name a proxy, a Consul agent or credentials. */
export function agentEnvironment(directory: string, path: string | undefined): NodeJS.ProcessEnv {
  // The Docker driver lists containers when it is loaded, even if it is not on the allow list.
  return { PATH: path, HOME: directory, TMPDIR: directory, DOCKER_HOST: absentSocket(directory) };
}

export function address(port: number): string {
  return `${LOOPBACK}:${port}`;
}

function serverConfig(servers: readonly AgentSpec[]): object {
  return {
    server: {
      enabled: true,
      bootstrap_expect: servers.length,
      server_join: { retry_join: servers.map(({ ports }) => address(ports.serf)), retry_interval: "1s" },
      // The default, bin packing, would put every task on one client.
      default_scheduler_config: { scheduler_algorithm: "spread" },
    },
  };
}

function clientConfig(servers: readonly AgentSpec[]): object {
  return {
    client: {
      enabled: true,
      servers: servers.map(({ ports }) => address(ports.rpc)),
      network_interface: "lo",
      cpu_total_compute: 100_000,
      memory_total_mb: 100_000,
      options: { "fingerprint.allowlist": FINGERPRINTERS.join(","), "driver.allowlist": "raw_exec" },
    },
    plugin: { raw_exec: { config: { enabled: true } } },
    // No telemetry sink is configured. This also stops the collection of statistics, which happens every second by default.
    telemetry: { collection_interval: "1h" },
  };
}

function absentSocket(directory: string): string {
  return `unix://${join(directory, "absent.sock")}`;
}
