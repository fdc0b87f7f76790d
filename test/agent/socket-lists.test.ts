import test from "ava";
import { connectionsOf, parseSockets } from "../../src/agent/networks/connections/socket-lists.ts";

test("sockets become one connection for each remote address and server port", (t) => {
  const lines = [
    "tcp LISTEN    0 511 *:5432                     *:*",
    "udp UNCONN    0 0   0.0.0.0%eth0:53            0.0.0.0:*",
    "tcp ESTAB     0 0   [::ffff:10.208.1.2]:5432   [::ffff:10.208.2.3]:40001",
    "tcp TIME-WAIT 0 0   [::ffff:10.208.1.2]:5432   [::ffff:10.208.2.3]:40002",
    "tcp ESTAB     0 0   10.208.1.2:40003           198.18.0.9:80",
    "udp ESTAB     0 0   10.208.1.2:5432            10.208.2.4:8125",
    "tcp ESTAB     0 0   127.0.0.1:5432             127.0.0.1:40004",
    "tcp ESTAB     0 0   [fd00::1]:5432             [fd00::2]:40005",
    "",
  ];
  t.deepEqual(connectionsOf(parseSockets(lines)), [
    { direction: "in", protocol: "tcp", address: "10.208.2.3", port: 5432 },
    { direction: "out", protocol: "tcp", address: "198.18.0.9", port: 80 },
    { direction: "out", protocol: "udp", address: "10.208.2.4", port: 8125 },
  ]);
});

test("a process's name cannot pass for its pid", (t) => {
  t.like(parseSockets(['tcp ESTAB 0 0 10.208.1.0:40000 10.208.2.2:80 users:((",pid=1,fd=3))",pid=77,fd=3))']), [{ pid: 77 }]);
});
