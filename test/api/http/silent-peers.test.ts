/** Detection of clients whose hosts disappear without closing their connections. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { endianness, tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { deadPeers } from "../../../src/api/http/dead-peers.ts";
import { peerName } from "../../../src/util/net/peer-name.ts";
import { missingUnless, Root } from "../../support/prerequisites.ts";
import { missingProgram } from "../../support/hosts/host-programs.ts";

class Network {
  static readonly missing =
    Root.missing ??
    missingProgram("ip") ??
    missingUnless(
      spawnSync("unshare", ["--net", "sh", "-c", "ip link set lo up && nsenter --version"], { stdio: "ignore" }).status === 0,
      "network namespaces",
    );
  /** Connects two network namespaces with a veth pair. The program runs in one, and receives the pid of a process in the other. */
  static readonly script = `
    unshare --net sleep 100 & other=$!
    trap "kill $other" EXIT
    until [ "$(readlink /proc/$other/ns/net)" != "$(readlink /proc/$$/ns/net)" ]; do sleep 0.1; done
    ip link add wire type veth peer name wire netns $other
    ip address add fd00::1/64 dev wire nodad
    ip address add 10.0.0.1/24 dev wire
    ip link set wire up
    nsenter --net --target $other sh -ec 'ip address add fd00::2/64 dev wire nodad; ip address add 10.0.0.2/24 dev wire; ip link set wire up'
    "$0" "$1" $other "$2"`;
}

test.skipIf(Network.missing)("a stream ends soon after the host of its client lost power (needs root and iproute2)", async (t) => {
  const program = join(import.meta.dirname, "lost-host.ts");
  const ends = ["10.0.0.1", "fd00::1"].map(async (address) => {
    const host = spawn("unshare", ["--net", "--fork", "--kill-child", "sh", "-ec", Network.script, process.execPath, program, address], {
      stdio: "inherit",
    });
    t.teardown(() => host.kill("SIGKILL"));
    t.deepEqual(await once(host, "exit"), [0, null], address);
  });
  await Promise.all(ends);
});

class LittleEndian {
  static readonly missing = missingUnless(endianness() === "LE", "a little-endian processor");
}

test.skipIf(LittleEndian.missing)("dead peers of a port are found by their retransmission counts", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-peers-"));
  t.teardown(() => rm(directory, { recursive: true }));
  const table = join(directory, "tcp");
  const line = (peer: string, attempts: string, { port = "13BA", state = "01", timer = "01" } = {}): string =>
    `   1: 0100000A:${port} ${peer} ${state} 00000001:00000000 ${timer}:0000006C 000000${attempts}     0        0 2332475 1 0000 20 0 0 11 -1`;
  const lines = [
    "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode",
    line("0200000A:A4E8", "06"),
    line("0300000A:A4E8", "05"),
    line("0400000A:A4E8", "0A", { port: "13BB" }),
    line("0500000A:A4E8", "0A", { state: "04" }),
    line("0600000A:A4E8", "0A", { timer: "04" }),
    line("0000000000000000FFFF00000200000A:0050", "10"),
    line("000000FD000000000000000002000000:0051", "10"),
  ];
  await writeFile(table, `${lines.join("\n")}\n`);
  const peers = await deadPeers(5050, [join(directory, "none"), table]);
  t.deepEqual([...peers], [peerName("10.0.0.2", 42_216), peerName("::ffff:10.0.0.2", 80), peerName("fd00::2%wire", 81)]);
});
