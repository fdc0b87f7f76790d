/** The isolation of the cluster network, with real packets. Each refused packet stands beside one that arrives. */
import test from "ava";
import { TENANT_IDS } from "../../../src/agent/containers/host/tenant-account.ts";
import { PROBE_RUN_ID } from "../../../src/agent/networks/cluster/probe.ts";
import { translationRules } from "../../../src/agent/networks/names/rules.ts";
import { eventually } from "../../support/time/eventually.ts";
import { missingProgram } from "../../support/hosts/host-programs.ts";
import { PATH } from "./firewall-site.ts";
import { IsolatedHost } from "./isolated-host.ts";
import { type Container, DAEMON_UID, type Host, isolationSite, policyOf } from "./isolation-site.ts";

const Vxlan = { missing: IsolatedHost.missing ?? missingProgram("bridge") };
const [ALICE, BOB] = [policyOf("alice"), policyOf("bob")];
const ADMITS_BOB = policyOf("alice", ["/shop"], { peers: [BOB.identity] });
const REFUSED = "ECONNREFUSED";

type Process = Container["process"];

/** Returns "ok", or the code of the error. */
async function outcome(from: Pick<Process, "ask">, address: string, port?: number): Promise<string> {
  return (await from.ask(address, port)).replace(/^[\d.]+$/, "ok");
}

function outcomes(from: Pick<Process, "ask">, ...targets: readonly Container[]): Promise<string[]> {
  return Promise.all(targets.map(({ address }) => outcome(from, address)));
}

function untilReceived(process: Process, text: string): Promise<unknown> {
  return eventually(`the text ${text}`, async () => (await process.textReceived()).includes(text));
}

/** The framework lists the policy before the task starts with `ALICE`. */
async function startService(host: Host, runId: string, policy = ADMITS_BOB): Promise<Container> {
  await host.agent.list(runId, policy);
  return host.startContainer(ALICE, { runId });
}

for (const filtersBridges of [false, true]) {
  const variant = filtersBridges ? "with br_netfilter" : "without br_netfilter";

  test.serial.skipIf(Vxlan.missing)(`25.2 25.3 a container accepts its project and the hosts, and refuses others, ${variant}`, async (t) => {
    const [a, b] = await isolationSite(t, { filtersBridges });
    const [near, far] = await Promise.all([a.startContainer(ALICE), b.startContainer(ALICE)]);
    const onBridge = await a.startContainer(ALICE, { name: "bridge" });
    const open = await Promise.all([a, b].map((host) => host.startContainer(policyOf("carol", ["/"], { admitsAll: true }))));
    for (const name of ["cluster", "bridge"]) {
      for (const [policy, expected] of [
        [ALICE, "ok"],
        [BOB, REFUSED],
        [policyOf("alice", ["/blog"]), REFUSED],
      ] as const) {
        const { process } = await a.startContainer(policy, { name });
        t.deepEqual(
          await outcomes(process, near, far, onBridge, ...open),
          [expected, expected, expected, "ok", "ok"],
          JSON.stringify([name, policy]),
        );
      }
    }
    t.deepEqual(await outcomes(a.agent, near, far, onBridge), ["ok", "ok", "ok"]);
    t.is(await near.process.ask(far.address), near.address);
    t.is(await open[0]!.process.ask(near.address), REFUSED);
    await far.process.listen(53);
    t.true(await near.process.reaches(far.address, 53, "udp"));
    t.false(await open[0]!.process.reaches(far.address, 53, "udp"));
  });

  test.serial.skipIf(Vxlan.missing)(
    `25.3 published ports, outbound connections and path MTU discovery work, and an internal container stays inside, ${variant}`,
    async (t) => {
      const [a, b] = await isolationSite(t, { filtersBridges });
      const server = await a.startContainer(ALICE, { ports: [{ host: 8080, container: 80, protocol: "tcp" }] });
      const [other, far] = await Promise.all([a.startContainer(BOB), b.startContainer(ALICE)]);
      const internal = await a.startContainer({ ...ALICE, isInternal: true });
      for (const client of [other.process, server.process, far.process, a.agent, b.agent, await a.startProcess(TENANT_IDS.first)]) {
        t.is(await outcome(client, a.address, 8080), "ok");
      }
      t.is(await outcome(other.process, server.address), REFUSED);
      await Promise.all([a.agent.serve(), b.agent.serve(), a.agent.listenAt(a.address, 53)]);
      t.deepEqual([await server.process.ask(a.address), await server.process.ask(b.address)], [server.address, a.address]);
      t.deepEqual([await internal.process.ask(a.address), await internal.process.ask(b.address)], [REFUSED, REFUSED]);
      t.deepEqual(await outcomes(internal.process, server, far), ["ok", "ok"]);
      t.is(await outcome(far.process, internal.address), "ok");
      t.true(await internal.process.reaches(a.address, 53, "udp"));

      await b.agent.sh(`ip route add ${far.address} dev mesarch1 mtu lock 1000`);
      await far.process.acceptStream();
      await server.process.openStream(far.address);
      await server.process.write(`${"x".repeat(5_000)}end`);
      await untilReceived(far.process, "end");
      t.regex(await server.process.sh(`ip route get ${far.address}`), /mtu 1000/);
    },
  );

  test.serial.skipIf(Vxlan.missing)(
    `25.3 25.5 open connections survive the switch to isolation, and end with their permission, ${variant}`,
    async (t) => {
      const [a, b] = await isolationSite(t, { filtersBridges, isIsolated: false });
      const server = await Promise.all([startService(a, "near"), startService(b, "far")]);
      const pairs = await Promise.all(server.map(async (each) => ({ server: each, client: await a.startContainer(BOB) })));
      const stranger = await a.startContainer(policyOf("eve"));
      t.deepEqual(await outcomes(stranger.process, ...server), ["ok", "ok"]);
      for (const { server, client } of pairs) {
        await server.process.acceptStream();
        await client.process.openStream(server.address);
        await client.process.write("one ");
        await untilReceived(server.process, "one ");
      }
      await b.agent.apply(true);
      // The first host does not label this packet yet.
      await pairs[1]!.client.process.write("early ");
      await a.agent.apply(true);
      t.deepEqual(await outcomes(stranger.process, ...server), [REFUSED, REFUSED]);
      for (const { server, client } of pairs) {
        await server.process.write("pushed");
        await untilReceived(client.process, "pushed");
        await client.process.write("two ");
        await untilReceived(server.process, "two ");
      }

      await Promise.all([a.agent.list("near", ALICE), b.agent.list("far", ALICE)]);
      await Promise.all([a.agent.untilConfirmed(), b.agent.untilConfirmed()]);
      for (const { server, client } of pairs) {
        await client.process.write("three");
        t.is(await client.process.ask(server.address), REFUSED);
        t.regex(await server.process.textReceived(), /two $/);
      }
    },
  );
}

test.serial.skipIf(Vxlan.missing)("25.4 a container can use only its own addresses, and only IPv4", async (t) => {
  const [a, b] = await isolationSite(t, { isIsolated: false });
  const [victim, neighbour, far, forger] = await Promise.all([
    a.startContainer(ALICE),
    a.startContainer(ALICE),
    b.startContainer(ALICE),
    a.startContainer(BOB),
  ]);
  await Promise.all([neighbour.process.collect(99), far.process.collect(99), neighbour.process.listen(81)]);
  const linkLocal = `${/fe80[^/]+/.exec(await neighbour.process.sh("ip -6 address show eth0"))![0]}%eth0`;
  await eventually("IPv6 between neighbours", () => forger.process.reaches(linkLocal, 81));
  const macOf = async ({ process }: Container): Promise<string> => /ether (\S+)/.exec(await process.sh("ip link show eth0"))![1]!;
  const forge = async (text: string): Promise<void> => {
    for (const { address } of [neighbour, far]) await forger.process.send(text, address, 99, { address: victim.address });
  };
  // The permanent entries let it send without ARP.
  await forger.process.sh(`ip address add ${victim.address}/32 dev eth0
    ip neigh replace ${neighbour.address} lladdr ${await macOf(neighbour)} dev eth0; ip neigh replace 10.208.1.1 lladdr 02:6e:0a:d0:01:01 dev eth0`);
  const forgerMac = await macOf(forger);
  /** Its ARP request names the victim's address as the sender. The datagram that follows makes sure that the request has been handled. */
  const poisonsHost = async (): Promise<boolean> => {
    await a.agent.sh("ip neigh flush dev mesarch1");
    await forger.process.sh("ip neigh delete 10.208.1.1 dev eth0");
    await forger.process.send("", "10.208.1.1", 98, { address: victim.address });
    await forger.process.sh("ip neigh replace 10.208.1.1 lladdr 02:6e:0a:d0:01:01 dev eth0");
    t.true(await forger.process.reaches("10.208.1.1", 97, "udp"));
    return (await a.agent.sh(`ip neigh show ${victim.address}`)).includes(forgerMac);
  };
  await a.agent.listenAt("10.208.1.1", 97);
  t.true(await poisonsHost());
  await forge("before ");
  await Promise.all([neighbour, far].map(({ process }) => untilReceived(process, "before ")));

  await Promise.all([a.agent.apply(true), b.agent.apply(true)]);
  t.false(await forger.process.reaches(neighbour.address, 81));
  t.true(await forger.process.isDropped(linkLocal, 81));
  t.false(await poisonsHost());
  await forge("address ");
  await forger.process.sh(`ip link set eth0 address ${await macOf(victim)}; ip neigh replace 10.208.1.1 lladdr 02:6e:0a:d0:01:01 dev eth0`);
  await forge("both ");
  for (const { process, address } of [neighbour, far]) {
    await victim.process.send("genuine", address, 99);
    await untilReceived(process, "genuine");
    t.is(await process.textReceived(), "before genuine");
  }
  await Promise.all([a.agent, neighbour.process].map((each) => each.sh("ip neigh flush nud stale nud reachable nud delay")));
  for (const client of [a.agent, neighbour.process, far.process]) t.is(await outcome(client, victim.address), "ok");
  await t.throwsAsync(a.startContainer(BOB, { mac: await macOf(victim) }), { message: /another container on this host has the MAC address/ });
  const named = await a.startContainer(ALICE, { mac: "02:42:AC:11:00:07" });
  t.deepEqual(await outcomes(named.process, victim, far), ["ok", "ok"]);
});

test.serial.skipIf(Vxlan.missing)("25.4 a container inherits neither the permissions nor the connections of its address", async (t) => {
  const [a, b] = await isolationSite(t);
  const [peer, friend] = await Promise.all([b.startContainer(BOB), b.startContainer(ALICE)]);
  const first = await a.startContainer(BOB, { ports: [{ host: 8099, container: 99, protocol: "udp" }] });
  const sendAll = async (text: string): Promise<void> => {
    await peer.process.send(`${text}-reply `, first.address, 99, { port: 1234 });
    await b.agent.send(`${text}-published `, a.address, 8099, { port: 1235 });
  };
  await first.process.send("", peer.address, 1234, { port: 99 });
  await first.process.collect(99);
  await sendAll("first");
  await Promise.all(["first-reply", "first-published"].map((text) => untilReceived(first.process, text)));
  await a.agent.leave(first.runId);

  const second = await a.startContainer(ALICE, { addresses: [first.address] });
  t.is(second.address, first.address);
  await second.process.collect(99);
  await a.agent.sh("ip neigh flush dev mesarch1");
  await sendAll("second");
  await friend.process.send("genuine", second.address, 99);
  await untilReceived(second.process, "genuine");
  t.is(await second.process.textReceived(), "genuine");
  t.is(await peer.process.ask(second.address), REFUSED);
});

test.serial.skipIf(Vxlan.missing)(
  "25.1 25.4 a task on the host's network has its owner's identity, and cannot send to the tunnel's port",
  async (t) => {
    const [a, b] = await isolationSite(t);
    const [near, far, bobs] = await Promise.all([a.startContainer(ALICE), b.startContainer(ALICE), b.startContainer(BOB)]);
    for (const [at, [owner, uid]] of (
      [
        ["alice", 2001],
        ["bob", 2002],
        ["alice", 2003],
        ["bob", 2003],
        ["bob", DAEMON_UID],
      ] as const
    ).entries()) {
      await a.agent.addPlainTask(`plain-${at}`, owner, uid);
    }
    for (const [uid, expected] of [
      [2001, ["ok", "ok", REFUSED]],
      [2002, [REFUSED, REFUSED, "ok"]],
      [2003, [REFUSED, REFUSED, REFUSED]],
      [TENANT_IDS.first, [REFUSED, REFUSED, REFUSED]],
      [DAEMON_UID, ["ok", "ok", "ok"]],
      [1000, ["ok", "ok", "ok"]],
    ] as const) {
      const process = await a.startProcess(uid);
      t.deepEqual(await outcomes(process, near, far, bobs), [...expected], String(uid));
      t.deepEqual([await process.send("", b.address, 6051), await process.send("", b.address, 6052)], ["EPERM", "sent"]);
    }
    await (await a.startProcess(2002)).serve(8000);
    for (const { process } of [near, far]) for (const address of [a.address, "10.208.1.1"]) t.is(await outcome(process, address, 8000), "ok");
  },
);

test.serial.skipIf(Vxlan.missing)("25.1 25.2 probes reach only each other, and other networks of a host get no label", async (t) => {
  const [a, b] = await isolationSite(t);
  const [near, far] = await Promise.all([a, b].map((host) => host.startContainer(undefined, { runId: PROBE_RUN_ID })));
  const [target, anonymous] = await Promise.all([b.startContainer(ALICE), a.startContainer(policyOf("", ["probes"]))]);
  t.deepEqual(await outcomes(near!.process, far!, target), ["ok", REFUSED]);
  t.is(await anonymous.process.ask(far!.address), REFUSED);

  const guest = await a.startContainer(BOB);
  await a.agent.sh(`ip link add other0 up type veth peer name other netns ${await guest.process.pid()}; ip address add 10.9.0.1/24 dev other0
    echo 1 > /proc/sys/net/ipv4/conf/other0/forwarding; iptables -t mangle -I MESARCH-HOST-FWD -i other0 -j RETURN
    iptables -t nat -A POSTROUTING -s 10.9.0.2 -j MASQUERADE`);
  await guest.process.sh("ip address add 10.9.0.2/24 dev other; ip link set other up; ip route replace default via 10.9.0.1");
  t.true(await guest.process.isDropped(target.address, 80));
  await b.agent.apply(false);
  t.is(await guest.process.ask(target.address), "10.208.1.0");
});

test.serial.skipIf(Vxlan.missing)(
  "25.5 25.6 the rules hold without an agent, return after a reload and a new tunnel, and leave with the isolation",
  async (t) => {
    const [a, b] = await isolationSite(t);
    const [server, client, stranger] = await Promise.all([startService(b, "server"), a.startContainer(BOB), b.startContainer(policyOf("eve"))]);
    const expectIsolation = async (): Promise<void> => {
      t.deepEqual([await outcome(client.process, server.address), await outcome(stranger.process, server.address)], ["ok", REFUSED]);
    };
    await expectIsolation();
    t.notRegex(await b.agent.readNftables(), /mesarch-isolation|mesarch-guard|ct state != new/);
    await b.agent.stop();
    await expectIsolation();
    await b.agent.removeFramework();
    await b.restartAgent();
    await b.agent.apply(true);
    await expectIsolation();

    for (const { agent } of [a, b]) {
      await eventually("the monitor", async () => (await agent.sh(`cat /proc/net/netlink`)).match(/^\S+ +12 +\d+ +0*40 /m) !== null);
      await agent.sh("nft flush ruleset");
      await eventually("the repair", async () => (await agent.sh("nft list tables")).includes("netdev mesarch-isolation"));
    }
    await expectIsolation();
    await b.agent.sh("nft flush chain ip mesarch-isolation forward");
    await Promise.all([a.agent.apply(true, 7000), b.agent.apply(true, 7000)]);
    await expectIsolation();

    await Promise.all([a.agent.leaveNetwork(), b.agent.apply(false)]);
    t.is(await outcome(stranger.process, server.address), "ok");
    for (const { agent } of [a, b])
      t.notRegex(await agent.sh("nft list tables; ls /run"), /mesarch-isolation|mesarch-guard|network-policies|network-rules/);
  },
);

test.serial.skipIf(Vxlan.missing)("25.6 a host whose nft fails reports that, and starts no container until it works", async (t) => {
  const [a] = await isolationSite(t, { isIsolated: false });
  await a.agent.sh("mkdir /run/bin; ln -s /bin/false /run/bin/nft");
  await a.agent.setPath(`/run/bin:${PATH}`);
  await t.throwsAsync(a.agent.apply(true), { message: /isolation needs Linux 5\.16/ });
  await t.throwsAsync(a.startContainer(ALICE, { name: "bridge" }), { message: /cannot isolate the task's network/ });
  await a.agent.setPath(PATH);
  await a.agent.apply(true);
  t.deepEqual(await outcomes(a.agent, await a.startContainer(ALICE, { name: "bridge" })), ["ok"]);
});

/** The number of processes that receive the events of nftables. */
async function monitors({ agent }: Host): Promise<number> {
  return (await agent.sh("cat /proc/net/netlink")).match(/^\S+ +12 +\d+ +0*40 /gm)?.length ?? 0;
}

function untilMonitors(host: Host, count: number): Promise<unknown> {
  return eventually(`${count} monitors`, async () => (await monitors(host)) === count);
}

async function reloadFirewall({ agent }: Host): Promise<void> {
  await agent.sh("nft flush ruleset");
  await eventually("the rules", async () => (await agent.sh("nft list tables")).includes("netdev mesarch-isolation"));
}

test.serial.skipIf(Vxlan.missing)("25.6 one watcher restores the rules while the agent is down, and ends with the isolation", async (t) => {
  const [a, b] = await isolationSite(t);
  await b.restartAgent();
  await b.agent.apply(true);
  const [server, client, stranger] = await Promise.all([b.startContainer(ALICE), a.startContainer(ALICE), b.startContainer(BOB)]);
  await untilMonitors(b, 2);
  await Promise.all([a.agent.stop(), b.agent.stop()]);
  for (const host of [a, b, b]) {
    await untilMonitors(host, 1);
    await reloadFirewall(host);
    t.deepEqual([await outcome(client.process, server.address), await outcome(stranger.process, server.address)], ["ok", REFUSED]);
  }
  const count = (port: number): string => `udp dport ${port} udp length 8 counter`;
  await b.agent.sh(`nft 'table ip seen { chain input { type filter hook input priority 10; ${count(6051)}; ${count(6052)}; }; }'`);
  for (const port of [6051, 6052]) {
    for (const { process } of [client, stranger]) for (const address of [b.address, "10.208.2.1"]) await process.send("", address, port);
  }
  await eventually("the other port's datagrams", async () => /6052 .* packets [34] /.test(await b.agent.sh("nft list table ip seen")));
  t.regex(await b.agent.sh("nft list table ip seen"), /6051 .* packets 0 /);

  // The agent must still notice the reload, because its other rules are gone too.
  const restorations = await b.agent.countRestorations();
  await b.agent.apply(true);
  t.is(await b.agent.countRestorations(), restorations + 1);

  await b.agent.apply(false);
  await untilMonitors(b, 0);
  t.notRegex(await b.agent.sh("nft list tables"), /mesarch-isolation/);

  // As after a rollback and another upgrade.
  await a.agent.sh(`sed -i 's/"isIsolated":true,//' /run/cluster-network; nft 'add table ip other; delete table ip other'`);
  await untilMonitors(a, 0);
  await a.restartAgent();
  await a.agent.apply(false);
  t.notRegex(await a.agent.sh("nft list tables"), /mesarch-isolation/);
});

/** The watcher's process group is that of the process which has locked its directory. */
const WATCHER = `$(awk -v inode=":$(stat -c %Hd:%Ld /run/network-rules | awk -F: '{ printf "%02x:%02x", $1, $2 }'):$(stat -c %i /run/network-rules)" \
  '$2 == "FLOCK" && ":" $6 == inode { print $5 }' /proc/locks)`;

function untilGuarded({ agent }: Host, containers: number): Promise<unknown> {
  const listing = "nft list chain bridge mesarch-guard prerouting 2> /dev/null | grep drop || :";
  return eventually(`a guard for ${containers} containers`, async () => (await agent.sh(listing)).match(/veth/g)?.length === containers);
}

/** Runs the command with `$owner` set to the process that owns the guard. */
function withGuardOwner({ agent }: Host, command: string): Promise<string> {
  return agent.sh(`for owner in $(awk '$2 == 12 && $4 == "00000000" && $3 > 0 { print $3 }' /proc/net/netlink); do
    if grep -qs interactive /proc/$owner/cmdline; then ${command}; fi; done`);
}

/** Any deletion of a table makes the watcher check its guard. */
async function wakeWatcher({ agent }: Host): Promise<void> {
  await agent.sh("nft 'add table ip wake; delete table ip wake'");
}

function untilGuardIs(host: Host, state: "confirmed" | "lost"): Promise<unknown> {
  return eventually(`a ${state} guard`, async () => {
    if (state === "confirmed") await wakeWatcher(host);
    return (await host.agent.sh("ls /run/network-rules")).includes("guard-confirmed") === (state === "confirmed");
  });
}

test.serial.skipIf(Vxlan.missing)(
  "25.8 the watcher retries a guard that is lost or outdated, and the agent reports one that stays missing",
  async (t) => {
    const [a] = await isolationSite(t);
    const reportsAfterTimeout = async (): Promise<number> => {
      await a.agent.apply(true);
      await a.agent.skipTime(30_000);
      await a.agent.apply(true);
      return a.agent.countGuardReports();
    };
    await untilGuardIs(a, "confirmed");
    const reports = await reportsAfterTimeout();
    t.is(await reportsAfterTimeout(), reports);

    // The owner exits with 0, and its successor cannot load the file.
    await a.agent.sh("cd /run/network-rules; cp guard intact; echo invalid >> guard");
    await withGuardOwner(a, "echo quit > /proc/$owner/fd/0");
    await untilGuardIs(a, "lost");
    await wakeWatcher(a);
    await eventually("the next owner", async () => (await withGuardOwner(a, "echo found")) !== "");
    t.deepEqual([await reportsAfterTimeout(), await reportsAfterTimeout()], [reports + 1, reports + 1]);
    t.notRegex(await a.agent.sh("nft list tables"), /mesarch-guard/);
    await a.agent.sh("cd /run/network-rules; mv intact guard");
    await untilGuardIs(a, "confirmed");
    t.regex(await a.agent.sh("nft list tables"), /ip mesarch-guard/);

    // No deletion of the isolation's tables announces this version.
    await a.agent.sh("sed -i -E 's/[0-9a-f]{32}/updated/' /run/network-rules/guard");
    await wakeWatcher(a);
    await eventually("the update", async () => (await a.agent.sh("nft list table bridge mesarch-guard")).includes("updated"));
  },
);

test.serial.skipIf(Vxlan.missing)("25.8 containers accept nobody while the rules are missing, and the guard never outlasts them", async (t) => {
  const [a, b] = await isolationSite(t, { isIsolated: false });
  const [server, stranger, far] = await Promise.all([b.startContainer(ALICE), b.startContainer(BOB), a.startContainer(BOB)]);
  await Promise.all([server.process.listen(81), b.agent.serve()]);
  const linkLocal = `${/fe80[^/]+/.exec(await server.process.sh("ip -6 address show eth0"))![0]}%eth0`;
  await eventually("IPv6 between neighbours", () => stranger.process.reaches(linkLocal, 81));
  const clients = [stranger.process, far.process, await b.startProcess(TENANT_IDS.first)];
  const paths = [...clients.map((client) => [client, server.address] as const), [stranger.process, linkLocal] as const];
  const dropped = (): Promise<boolean[]> => Promise.all(paths.map(([client, address]) => client.isDropped(address, 81)));
  const expectOpen = async (): Promise<void> => {
    for (const [client, address] of paths) t.true(await client.reaches(address, 81));
  };
  await expectOpen();

  // It stands in for the watcher of an earlier release.
  await b.agent.sh(`mkdir /run/network-rules; cd /run/network-rules
    setsid flock --close . sh -c 'touch started; sleep 600' mesarch-isolation-watcher < /dev/null > /dev/null 2>&1 &`);
  await eventually("the earlier watcher", async () => (await b.agent.sh("ls /run/network-rules")) === "started");
  await Promise.all([a.agent.apply(true), b.agent.apply(true)]);
  await untilGuarded(b, 2);
  const friend = await b.startContainer(ALICE);
  await untilGuarded(b, 3);
  const expectIsolation = async (): Promise<void> => {
    await eventually("the rules", () => friend.process.reaches(server.address, 81));
    t.deepEqual(await Promise.all(clients.map((client) => outcome(client, server.address))), [REFUSED, REFUSED, REFUSED]);
  };
  await untilMonitors(b, 2);
  await b.agent.stop();

  const watcher = Number(await b.agent.sh(`echo ${WATCHER}`));
  t.true(watcher > 1);
  const signal = (name: string, group = watcher): Promise<string> => b.agent.sh(`kill -s ${name} -- -${group} 2> /dev/null || :`);
  t.teardown(() => signal("CONT"));
  for (const family of ["", "ip", "bridge"]) {
    await signal("STOP");
    await b.agent.sh(`nft flush ruleset ${family}`);
    // The table of the family ip still decides on packets that do not come from the bridge.
    const isDecided = family === "bridge";
    t.deepEqual(await dropped(), [true, !isDecided, !isDecided, true], family);
    if (isDecided) for (const client of clients.slice(1)) t.is(await outcome(client, server.address), REFUSED);
    t.is(await outcome(a.agent, b.address), "ok");
    await signal("CONT");
    await expectIsolation();
  }

  await untilGuardIs(b, "confirmed");
  await withGuardOwner(b, "kill -s KILL $owner");
  await untilGuardIs(b, "lost");
  await b.agent.sh("nft 'table ip other { chain forward { type filter hook forward priority 0; meta mark != 0 drop; }; }'");
  t.true(await friend.process.reaches(server.address, 81), "the host's own rules do not see the mark");
  await b.agent.sh("nft delete table ip other");
  await untilGuarded(b, 3);

  // An agent of release 0.4.0 writes tables without the mark.
  await b.agent.sh("sed -e '/meta mark | /d' -e 's/chain unmark_/chain other_/' /run/network-rules/rules | nft --file -");
  await eventually("the guard's end", async () => !(await b.agent.sh("nft list tables")).includes("guard"));
  await expectIsolation();

  await b.restartAgent();
  await b.agent.apply(true);
  await untilGuarded(b, 3);
  const next = Number(await b.agent.sh(`echo ${WATCHER}`));
  t.true(next > 1);
  t.teardown(() => signal("CONT", next));
  await signal("STOP", next);
  await Promise.all([a.agent.apply(false), b.agent.apply(false)]);
  t.notRegex(await b.agent.sh("nft list tables"), /mesarch-/);
  await expectOpen();
});

for (const filtersBridges of [false, true]) {
  const variant = filtersBridges ? "with br_netfilter" : "without br_netfilter";

  test.serial.skipIf(Vxlan.missing)(`25.3 25.4 fragments follow the policy, and only a peer can report an error, ${variant}`, async (t) => {
    const [a, b] = await isolationSite(t, { filtersBridges });
    const [client, near, far, ...strangers] = await Promise.all([
      a.startContainer(ALICE),
      a.startContainer(ALICE),
      b.startContainer(ALICE),
      a.startContainer(BOB),
      b.startContainer(BOB),
    ]);
    const large = "x".repeat(20_000);
    for (const { process, address } of [near, far]) {
      await process.collect(99);
      for (const stranger of strangers) await stranger.process.send(`${large}stranger`, address, 99);
      await client.process.send(`${large}client`, address, 99, { port: 1234 });
      await untilReceived(process, "client");
      t.is((await process.textReceived()).replace(large, ""), "client");
    }

    await client.process.collect(98);
    for (const [at, server] of [near, far].entries()) {
      const error = { to: client.address, about: { from: 1234, address: server.address, port: 99 } };
      for (const { process } of strangers) await process.reportUnreachable(error);
      await server.process.reportUnreachable(error);
      await server.process.send(`done${at}`, client.address, 98);
      await untilReceived(client.process, `done${at}`);
      t.is(await client.process.countUnreachable(), at + 1);
    }
  });
}

test.serial.skipIf(Vxlan.missing)("25.3 a stable address follows the policy of its backend, which may be the client itself", async (t) => {
  const [a, b] = await isolationSite(t);
  const [client, ...others] = await Promise.all([a.startContainer(ALICE), a.startContainer(ALICE), b.startContainer(ALICE), b.startContainer(BOB)]);
  const targets = [client, ...others].map(({ address }, at) => ({ address: `198.18.0.${at + 1}`, backends: [address], draining: [] }));
  const rules = translationRules({ table: { names: [], targets }, forwarder: undefined, offset: 0 });
  await client.process.sh(`iptables-restore <<'END'\n${rules}END`);
  t.deepEqual(await Promise.all(targets.map(({ address }) => outcome(client.process, address))), ["ok", "ok", "ok", REFUSED]);
});

test.serial.skipIf(Vxlan.missing)("25.3 tenants cannot connect to the metadata service, but the host and an admin's container can", async (t) => {
  const [a, b] = await isolationSite(t);
  const mock = "192.168.77.254";
  await b.agent.sh(`ip address add ${mock}/24 dev eth0`);
  await b.agent.listenAt(mock, 80, 53);
  const [tenant, admin] = await Promise.all([a.startContainer(ALICE), a.startContainer(policyOf("admin"))]);
  const clients = [tenant.process, await a.startProcess(TENANT_IDS.first), admin.process, a.agent];
  const outcomesAt = (port: number): Promise<boolean[]> => Promise.all(clients.map((client) => client.reaches(mock, port)));
  t.deepEqual(await outcomesAt(80), [false, false, true, true]);
  t.deepEqual(await outcomesAt(53), [true, true, true, true]);
});
