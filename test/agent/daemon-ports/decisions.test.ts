import test from "ava";
import { guardedPorts, occupies } from "../../../src/agent/daemon-ports/decisions.ts";
import { parseSocketList } from "../../../src/agent/daemon-ports/sockets.ts";

const dns = { daemon: "services", protocol: "udp", port: 8053, uid: 990 };
const http = { daemon: "ingress", protocol: "tcp", port: 80, uid: 991 };

test("a socket occupies a port only with the same protocol, and on an address that the daemon uses", (t) => {
  const at = (address: string, more = {}) => ({ protocol: "udp", port: 8053, address, ...more });
  for (const address of ["0.0.0.0", "::", "::1", "127.0.0.2"]) t.true(occupies(at(address), dns), address);
  t.false(occupies(at("0.0.0.0", { protocol: "tcp" }), dns));
  t.false(occupies(at("0.0.0.0", { port: 8054 }), dns));
  const bound = { ...dns, address: "10.0.0.1" };
  for (const address of ["0.0.0.0", "::", "10.0.0.1"]) t.true(occupies(at(address), bound), address);
  t.false(occupies(at("10.0.0.2"), bound));
});

test("offering a port to tasks releases it only if it is privileged", (t) => {
  t.deepEqual(
    guardedPorts([dns, http], () => true),
    [dns],
  );
  t.deepEqual(
    guardedPorts([dns, http, { ...http, port: 0 }], () => false),
    [dns, http],
  );
});

test("the list of ss yields the sockets that a process has open", (t) => {
  const text = [
    "SYN-SENT 0 1 10.0.0.1:8080 10.0.0.2:9 timer:(on,1sec,1) uid:1000 ino:71 sk:1 <->",
    "ESTAB 0 0 [::ffff:10.0.0.1]:6050 [::ffff:10.0.0.2]:9 ino:72 sk:2 <->",
    "TIME-WAIT 0 0 10.0.0.1:8080 10.0.0.2:9 timer:(timewait,50sec,0) ino:0 sk:3",
    "UNCONN 0 0 *:4400 *:* uid:7 ino:73 sk:4 v6only:0 <->",
  ].join("\n");
  t.deepEqual(parseSocketList(text), [
    { protocol: "tcp", address: "10.0.0.1", port: 8080, uid: 1000, inode: "71" },
    { protocol: "tcp", address: "10.0.0.1", port: 6050, uid: 0, inode: "72" },
    { protocol: "tcp", address: "::", port: 4400, uid: 7, inode: "73" },
  ]);
});
