import { homedir } from "node:os";
import test from "ava";
import { agentOptions, checkAgent } from "../../../src/cli/config/agent-options.ts";
import { checkClient, clientOptions } from "../../../src/cli/config/client-options.ts";
import { hostName } from "../../../src/cli/config/daemon-options.ts";
import { compile, ConfigError } from "../../../src/cli/config/compile.ts";
import { checkMaster, masterOptions } from "../../../src/cli/config/master-options.ts";
import { mesosAgentFlags, mesosFlags } from "../../../src/cli/config/mesos-flags.ts";
import { defaultMasterSettings } from "../../../src/core/master/step/settings.ts";

test("the defaults of every declaration hold together", (t) => {
  t.notThrows(() => compile(masterOptions, {}, checkMaster));
  t.notThrows(() => compile(agentOptions, {}, checkAgent));
  t.notThrows(() => compile(clientOptions, {}, checkClient));
});

test("a master's defaults are the machine's own", (t) => {
  const { values } = compile(masterOptions, {});
  t.like(defaultMasterSettings, {
    hostCheckIntervalMs: values.hostCheckInterval,
    agentPingIntervalMs: values.agentPingInterval,
    agentPingTimeoutMs: values.agentPingTimeout,
    schedulerHeartbeatMs: values.schedulerHeartbeat,
    offerTimeoutMs: values.offerTimeout,
    launchResendMs: values.launchResend,
    unreachablePerMinute: values.unreachablePerMinute,
    lostByMasterGraceSeconds: values.lostByMasterGrace / 1_000,
    resubscribeWindowMs: values.resubscribeWindow,
    unreachableRetentionSeconds: values.unreachableRetention / 1_000,
    killGraceMs: values.killGrace,
    filterGpuResources: values.filterGpuResources,
  });
});

test("what contradicts in a master's options is found together", (t) => {
  const flags = {
    peerHeartbeat: "300ms",
    peerSilence: "400ms",
    leaseTtl: "2500ms",
    agentPingInterval: "1min",
    grpcPort: "7",
    httpPort: "7",
    etcdEndpoints: "http://a:1,https://b:1",
    etcdKey: "k",
    weights: "web=0",
  };
  const error = t.throws(() => compile(masterOptions, { flags }, checkMaster), { instanceOf: ConfigError });
  t.deepEqual(
    error!.problems.map((problem) => problem.split(" ")[0]!.replace(/:$/, "")),
    ["weights", "peer-silence", "lease-ttl", "agent-ping-timeout", "grpc-port", "etcd-endpoints", "etcd-cert"],
  );
});

test("an agent's resources and attributes are checked as they are written", (t) => {
  t.notThrows(() => compile(agentOptions, { flags: { resources: "cpus:4;mem:1024;ports:[31000-31009]", attributes: "rack:r1;ssd:true" } }));
  t.throws(() => compile(agentOptions, { flags: { resources: "cpus:many:x" } }), { message: /resources: resource 'cpus:many:x'/ });
  t.throws(() => compile(agentOptions, { flags: { masters: "https://a" } }), { message: /host:port/ });
});

test("the socket for executors is where they can reach it", (t) => {
  const at = (path: string) => () => compile(agentOptions, { flags: { domainSocketLocation: path, workDir: "/work" } }, checkAgent);
  t.notThrows(at("/run/agent.sock"));
  t.throws(at("/work/agent.sock"), { message: /must not be in work-dir/ });
  t.throws(at(`/run/${"x".repeat(103)}`), { message: /at most 107 bytes/ });
});

test("registries are read as people write them, and their credentials are not shown", (t) => {
  const read = (flags: object) => compile(agentOptions, { flags }).values;
  t.is(read({}).dockerRegistry, "docker.io");
  t.is(read({ dockerRegistry: "https://registry.example:5000/" }).dockerRegistry, "https://registry.example:5000");
  t.is(read({ dockerRegistry: "/srv/images" }).dockerRegistry, "/srv/images");
  t.deepEqual(read({ plainRegistries: "http://a:5000,b" }).plainRegistries, ["a:5000", "b"]);
  for (const dockerRegistry of ["a/b", "ftp://a", "a b"]) t.throws(() => read({ dockerRegistry }), { message: /write host:port/ });
  t.is(agentOptions.dockerConfig.show('{"auths": {}}'), "{…}");
  t.is(agentOptions.dockerConfig.show("/root/.docker/config.json"), "/root/.docker/config.json");
});

test("~ is the home directory wherever a path may stand", (t) => {
  const [file, other] = ["~/mesarch/file", "~bob/file"];
  const options = { ...masterOptions, ...agentOptions };
  for (const option of ["acls", "rateLimits", "jwtKeys", "joinToken", "dockerConfig", "credentials"] as const) {
    const { values } = compile(options, { flags: { [option]: file } });
    t.is(values[option], `${homedir()}/mesarch/file`, option);
    t.throws(() => compile(options, { flags: { [option]: other } }), { message: /write the full path/ }, option);
  }
});

test("a domain is read as region/zone, and as Mesos has it", (t) => {
  const mesos = '{"fault_domain": {"region": {"name": "eu"}, "zone": {"name": "rack1"}}}';
  for (const options of [masterOptions, agentOptions]) {
    for (const domain of ["eu/rack1", mesos]) t.is(compile(options, { flags: { domain } }).values.domain, "eu/rack1");
    for (const domain of [{ region: "eu", zone: "rack1" }, JSON.parse(mesos)]) t.is(compile(options, { file: { path: "f", values: { domain } } }).values.domain, "eu/rack1");
    for (const domain of ["eu", "/rack1", "eu/", '{"region": "eu"}', "{"]) t.throws(() => compile(options, { flags: { domain } }), { message: /must have the form region\/zone/ }, domain);
  }
});

test("2.18 a host that others could not dial is refused, with the form that they can", (t) => {
  const refused: readonly (readonly [string, RegExp])[] = [
    ["örtlich.test", /write xn--rtlich-vxa\.test/],
    ["127.0.0.1:7050", /port with --grpc-port/],
    ["", /is empty/],
    ["a b", /not a valid host/],
  ];
  for (const [host, message] of refused) {
    for (const options of [masterOptions, agentOptions]) {
      t.throws(() => compile(options, { flags: { advertiseHost: host } }), { message }, host);
      t.throws(() => compile(options, { flags: { ip: host } }), { message }, host);
    }
  }
  t.throws(() => compile(agentOptions, { flags: { masters: "örtlich.test:6050" } }), { message: /write xn--rtlich-vxa\.test/ });
  t.throws(() => compile(masterOptions, { flags: { etcdEndpoints: "http://örtlich.test:2379" } }), { message: /write xn--rtlich-vxa\.test/ });
  for (const host of ["m1.example", "host_1", "10.0.0.1", "::1", "[::1]", "fd00::5"]) t.notThrows(() => compile(masterOptions, { flags: { advertiseHost: host, ip: host } }), host);
});

test("a host's name is made fit to be a master's, whatever it is", (t) => {
  t.is(hostName("web.eu.example"), "web");
  t.is(hostName("a".repeat(64)), "a".repeat(63));
  t.is(hostName("_dmz-örtlich"), "dmz--rtlich");
  t.is(hostName("---"), "localhost");
});

test("what is secret in options is in no list of flags and in no error", (t) => {
  const keys = "https://me:secret1@keys.example/jwks?key=secret2";
  const { values } = compile(agentOptions, { flags: { joinToken: "secret3", jwtKeys: keys, dockerConfig: '{"auths":{"r":{"auth":"secret4"}}}' } });
  const shown = new Map(mesosAgentFlags(values).map(({ name, value }) => [name, value]));
  t.deepEqual([shown.get("join_token"), shown.get("jwt_keys"), shown.get("docker_config")], ["…", "https://keys.example/jwks?…", "{…}"]);
  const master = compile(masterOptions, { flags: { zk: "zk://me:secret5@zk.example:2181/mesos" } }).values;
  t.false(JSON.stringify([...shown, ...mesosFlags(master)]).includes("secret"));
  const error = t.throws(() => compile(agentOptions, { flags: { jwtKeys: keys.replace("https", "http") } }));
  t.false(error.message.includes("secret"), error.message);
});
