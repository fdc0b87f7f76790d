import test from "ava";
import { agentConfig, agentEnvironment, hostConfig } from "../../scripts/bench/nomad/config.ts";

const servers = [11_000, 11_010, 11_020].map((port) => ({
  name: `server-${port}`,
  role: "server",
  ports: { http: port, rpc: port + 1, serf: port + 2 },
}));
const server = agentConfig(servers[0], servers, "/data");
const client = agentConfig({ name: "client", role: "client", ports: { http: 12_000, rpc: 12_001, serf: 12_002 } }, servers, "/data");
const onHost = hostConfig("h1", "10.77.31.91", ["10.77.31.91"], "/data");

test("Nomad agents bind, advertise and join on loopback only", (t) => {
  t.like(server, {
    bind_addr: "127.0.0.1",
    ports: servers[0].ports,
    advertise: { http: "127.0.0.1:11000", rpc: "127.0.0.1:11001", serf: "127.0.0.1:11002" },
    server: { server_join: { retry_join: ["127.0.0.1:11002", "127.0.0.1:11012", "127.0.0.1:11022"] } },
  });
  t.like(client, {
    bind_addr: "127.0.0.1",
    advertise: { http: "127.0.0.1:12000" },
    client: { network_interface: "lo", servers: ["127.0.0.1:11001", "127.0.0.1:11011", "127.0.0.1:11021"] },
  });
});

test("Nomad agents use no update check, usage report, telemetry sink, Consul or Vault", (t) => {
  for (const config of [server, client, onHost]) {
    t.like(config, {
      disable_update_check: true,
      reporting: { license: { enabled: false } },
      consul: { address: "unix:///data/absent.sock", auto_advertise: false, server_auto_join: false, client_auto_join: false },
      vault: { enabled: false },
    });
  }
  t.deepEqual([server.telemetry, client.telemetry], [undefined, { collection_interval: "1h" }]);
});

test("a Nomad client allows only local fingerprinters and the raw_exec driver", (t) => {
  t.deepEqual(onHost.client.options, client.client.options);
  t.deepEqual(client.client.options, {
    "fingerprint.allowlist": "arch,cpu,host,memory,network,nomad,signal,storage",
    "driver.allowlist": "raw_exec",
  });
});

test("Nomad agents inherit only the PATH, and cannot find the host's Docker daemon", (t) => {
  t.deepEqual(agentEnvironment("/data", "/bin"), { PATH: "/bin", HOME: "/data", TMPDIR: "/data", DOCKER_HOST: "unix:///data/absent.sock" });
});
