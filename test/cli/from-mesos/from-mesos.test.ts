import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import test from "ava";
import { parse } from "yaml";
import { fromText } from "../../../src/cli/from-mesos/parse-settings.ts";
import { runCli } from "../../../src/cli/program.ts";
import { memoryIo } from "../../support/fakes/memory-io.ts";

async function mesarch(args, env = {}) {
  const io = memoryIo(env);
  return { code: await runCli(args, io), out: io.out(), err: io.err() };
}

async function converted(args, env) {
  const { out, err } = await mesarch(["config", "from-mesos", "-o", "json", ...args], env);
  if (out === "") throw new Error(err);
  const { options, notes } = JSON.parse(out);
  return { options, notes: Object.fromEntries(notes.map(({ flag, kind, text }) => [flag, `${kind}: ${text}`])) };
}

async function tree(t, files) {
  const root = await mkdtemp(join(tmpdir(), "mesarch-from-mesos-"));
  t.teardown(() => rm(root, { recursive: true }));
  for (const [name, content] of Object.entries(files)) {
    await mkdir(dirname(join(root, name)), { recursive: true });
    await writeFile(join(root, name), content);
  }
  return root;
}

const flagsIn = (text) => Object.fromEntries(fromText(text).map(({ name, value }) => [name, value]));

test("the files of Mesos' packages become a configuration that the agent accepts", async (t) => {
  const root = await tree(t, {
    default: '\ufeff# don\'t edit\r\nLOGS=/var/log/mesos/\r\nULIMIT="-n 8192"\r\nexport MESOS_port=5055\r\nMESOS_GC_DELAY=1days\r\n',
    "agent/master": "10.0.0.1:5050\n",
    "agent/work_dir": "/var/lib/mesos\n",
    "agent/gc_delay": "2days\n",
    "agent/gc_delay~": "9days\n",
    "agent/containerizers": "docker,mesos\n",
    "agent/isolation": "cgroups/cpu,cgroups/mem,org_example_Isolator\n",
    "agent/executor_registration_timeout": "5mins\n",
    "agent/fetcher_cache_size": "4GB\n",
    "agent/?cgroups_limit_swap": "",
    "agent/?no-switch_user": "",
    "agent/attributes/rack": "r1\n",
    "agent/attributes/unset": "",
    "agent/resources/cpus": "4\n",
    "agent/resources/ports": "[31000-32000]\n",
  });
  const { code, out, err } = await mesarch(["config", "from-mesos", "agent", join(root, "agent"), join(root, "default")]);
  t.is(code, 0, err);
  t.deepEqual(parse(out), {
    masters: "10.0.0.1",
    "work-dir": "/var/lib/mesos-mesarch",
    "http-port": "5055",
    "gc-delay": "2days",
    "log-file": "/var/log/mesos/mesarch-agent.log",
    isolation: "cgroups/cpu,cgroups/mem",
    "executor-registration-timeout": "5mins",
    "fetcher-cache-size": "4GB",
    "cgroups-limit-swap": true,
    attributes: "rack:r1",
    resources: "cpus:4;ports:[31000-32000]",
    "require-security": false,
  });
  t.regex(
    err,
    /Needs your attention:\n[^]* {2}work_dir: [^]*No counterpart:\n {2}switch_user: .*\n {2}containerizers: .*\n {2}isolation: .*org_example_Isolator\n/,
  );
  await writeFile(join(root, "agent.yaml"), out);
  const shown = await mesarch(["agent", "--config", join(root, "agent.yaml"), "--show-config"]);
  t.regex(shown.out, /^masters = 10\.0\.0\.1:6050 /m);
  t.regex(shown.out, /^executor-registration-timeout = 5min /m);
});

test("a master's command line and variables are converted, with old names and combined flags", async (t) => {
  const flags = [
    "--slave_ping_timeout=10secs",
    "--max_slave_ping_timeouts",
    "3",
    "--no-root_submissions",
    "--acls=file:///etc/acls.json",
    "--quorum=2",
  ];
  const env = { MESOS_CLUSTER: "my cluster", MESOS_ROOT_SUBMISSIONS: "true", MESOS_zk: "file:///etc/mesos/zk", MESOS_ISOLATION: "cgroups" };
  const { options, notes } = await converted(["master", "--env", "--", ...flags, "--http_port=80", "--constructor=1"], env);
  t.deepEqual(options, {
    cluster: "my cluster",
    zk: "file:///etc/mesos/zk",
    "root-submissions": false,
    "agent-ping-interval": "10secs",
    "agent-ping-timeout": "30s",
    acls: "/etc/acls.json",
    "require-security": false,
  });
  t.like(notes, {
    quorum: "unneeded: all state is in etcd",
    isolation: "unneeded: it is a flag of the agent",
    http_port: "unsupported: it is not a flag of Mesos' master",
    constructor: "unsupported: it is not a flag of Mesos' master",
  });
});

test("every value that names something which the old cluster still uses is converted with a note", async (t) => {
  const shared = {
    master: { zk: "zk://z1:2181/mesos", port: "5050" },
    agent: {
      master: "m1:5050",
      port: "5051",
      work_dir: "/var/lib/mesos",
      resources: "cpus:4",
      nvidia_gpu_devices: "0",
      domain_socket_location: "/run/mesos.sock",
      network_cni_config_dir: "/etc/cni",
    },
  };
  for (const [daemon, flags] of Object.entries(shared)) {
    for (const [flag, value] of Object.entries(flags)) {
      const { options, notes } = await converted([daemon, "--", `--${flag}=${value}`]);
      t.is(Object.keys(options).length, 2, flag);
      t.regex(notes[flag], /^action: /, flag);
    }
  }
});

test("the agent accepts the converted CPU cap and variables, and does not show the values", async (t) => {
  const flags = ["--master=m1", "--cgroups_enable_cfs", '--executor_environment_variables={"TOKEN": "$ecret"}'];
  const { options } = await converted(["agent", "--", ...flags]);
  t.like(options, { "cgroups-enable-cfs": true, "executor-environment-variables": '{"TOKEN": "$ecret"}' });
  const root = await tree(t, { "agent.json": JSON.stringify(options) });
  const { out } = await mesarch(["agent", "--config", join(root, "agent.json"), "--show-config"]);
  t.regex(out, /^executor-environment-variables = \{"TOKEN":"…"\} /m);
  for (const [json, problem] of Object.entries({ "A=b": /JSON object/, '{"A": 1}': /value of A/, '{"A=": ""}': /not a name/ })) {
    const { err } = await mesarch(["agent", "--masters=m1", `--executor-environment-variables=${json}`, "--show-config"]);
    t.regex(err, problem);
  }
});

test("a cluster with authentication or TLS is never converted to an open one without a note", async (t) => {
  const { options, notes } = await converted(["master", "--env", "--", "--authenticate", "--no-authenticate_slaves"], {
    LIBPROCESS_SSL_ENABLED: "1",
  });
  t.true(options["require-security"]);
  t.regex(notes[""], /^action: require-security needs authority-key/);
  t.regex(notes["LIBPROCESS_SSL_*"], /^action: set tls-cert/);
});

test("only an open site gets the opt-out, with a note", async (t) => {
  const open = await converted(["agent", "--", "--master=m1", "--no-authenticate_http_readwrite"]);
  t.false(open.options["require-security"]);
  t.regex(open.notes[""], /^action: require-security is false, so anyone/);
  for (const [flags, env] of [
    [["--credential=/etc/mesos/secret"], {}],
    [[], { LIBPROCESS_SSL_ENABLED: "1" }],
  ]) {
    const { options, notes } = await converted(["agent", "--env", "--", "--master=m1", ...flags], env);
    t.false("require-security" in options);
    t.regex(notes[""], /^action: this agent has no certificate/);
  }
});

test("a value that cannot be used is left out and reported, without a password", async (t) => {
  const root = await tree(t, {
    zk: "zk://user:secret@zk1:2181/mesos\n",
    default: "IP=$(hostname -i)\nMESOS_PORT=many\nMESOS_HOSTNAME=file:///etc/name\n",
  });
  const { options, notes } = await converted(["agent", join(root, "zk"), join(root, "default")]);
  t.deepEqual(options, { "require-security": false });
  t.deepEqual(notes, {
    "": notes[""],
    master: "action: agents do not use ZooKeeper: list the masters' hosts in masters",
    ip: "action: set ip yourself: the value has a shell variable or command, which is not expanded",
    port: 'action: set http-port yourself: "many" is not a whole number',
    hostname: "action: set hostname yourself: it cannot be read from file:///etc/name",
  });
});

test("flags are found in scripts, units, compose files, /proc and the response of /flags", (t) => {
  const expected = { cluster: "a b", port: "5050" };
  for (const text of [
    "#!/bin/sh\n# --quorum=9\nexec mesos-master --cluster='a b' \\\n  --port 5050 >log 2>&1 &\n",
    '[Service]\nEnvironment="MESOS_CLUSTER=a b"\nExecStart=/usr/sbin/mesos-master --port=5050\n',
    'environment:\n  MESOS_CLUSTER: "a b"\n  MESOS_PORT: 5050\n',
    "docker run -e MESOS_CLUSTER=a\\ b -e MESOS_PORT=5050 image",
    "MESOS_CLUSTER='a b' LIBPROCESS_PORT=5050 LIBPROCESS_NUM_WORKER_THREADS=8",
    "mesos-master\0--cluster=a b\0--port=5050\0",
    JSON.stringify({ flags: expected }),
  ]) {
    t.deepEqual(flagsIn(text), expected, text);
  }
  t.deepEqual(flagsIn(`--acls='{\n"permissive": false}' --quiet &`), { acls: '{\n"permissive": false}', quiet: "true" });
});

test("a copy of a process's command line in /proc is read", async (t) => {
  const root = await tree(t, { cmdline: "mesos-master\0--cluster=shop\0" });
  t.true(Object.values((await converted(["master", join(root, "cmdline")])).options).includes("shop"));
});

test("a missing or empty source is an error", async (t) => {
  const root = await tree(t, { empty: "PATH=/bin\n", json: "{ nope" });
  for (const [name, message] of Object.entries({ missing: /cannot be read/, empty: /no Mesos flags were found/, json: /begins like JSON/ })) {
    const { code, out, err } = await mesarch(["config", "from-mesos", "agent", join(root, name)]);
    t.deepEqual([code, out], [4, ""]);
    t.regex(err, message);
  }
});
