/** The part of the tests of encryption that runs in a host's network namespace. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { eventually } from "../../../support/time/eventually.ts";
import { mtu, sh } from "../cluster-host.ts";

export * from "../cluster-host.ts";
/** These use an agent that also isolates its containers, and connects them with the CNI plugins. */
export { apply as applyIsolated, join, publicKey as isolatedKey, start as startIsolated } from "../isolation-host.ts";

export const MARKER = "confidential-marker";
/** The end of a VXLAN header, with the tunnel's id. The inner frame's destination follows. */
const VXLAN_HEADER = Buffer.from("0017a300026d", "hex");
/** The AppArmor profile of tcpdump requires this extension. */
const CAPTURE = "/run/capture.pcap";
const SERVER = `
  http.createServer(async (request, response) => response.end(Buffer.concat(await request.toArray()))).listen(80, () => console.log());
  process.stdin.on("end", process.exit).resume();`;

/** Connects a namespace to the bridge, as the CNI plugin does. */
export function addContainer(run: string, address: string): void {
  const [namespace, gateway] = [`/run/networks/${run}/namespace`, address.replace(/\d+$/, "1")];
  sh(`mkdir -p /run/networks/${run}; touch ${namespace}; unshare --net=${namespace} true
    if ip link add mesarch1 mtu ${mtu()} up type bridge 2> /dev/null; then ip address add ${gateway}/24 dev mesarch1; fi
    echo 1 > /proc/sys/net/ipv4/conf/mesarch1/forwarding
    ip link add veth-${run} mtu ${mtu()} master mesarch1 up type veth peer name eth0 mtu ${mtu()} netns ${namespace}
    nsenter --net=${namespace} sh -ec 'ip link set eth0 up; ip address add ${address}/24 dev eth0; ip route add default via ${gateway}'`);
}

export const inContainer = (run: string, command: string): string => sh(`nsenter --net=/run/networks/${run}/namespace ${command}`);

/** Starts an HTTP server that returns each request's body. It ends with this process. */
export async function serve(run: string): Promise<void> {
  const server = spawn("nsenter", [`--net=/run/networks/${run}/namespace`, process.execPath, "--eval", SERVER]);
  await once(server.stdout, "data");
}

/** Whether that many bytes of marker text return from the server. */
export function echoes(run: string, address: string, bytes = 100): boolean {
  sh(`yes ${MARKER} | head -c ${bytes} > /run/sent; : > /run/returned`);
  inContainer(run, `curl -s --connect-timeout 2 --max-time 60 --data-binary @/run/sent -o /run/returned http://${address} || :`);
  return readFileSync("/run/sent").equals(readFileSync("/run/returned"));
}

let stopCapture: () => Promise<unknown>;

export async function startCapture(): Promise<void> {
  const tcpdump = spawn("setpriv", [
    "--pdeathsig=KILL",
    "tcpdump",
    "-i",
    "eth0",
    "-Z",
    "root",
    "--immediate-mode",
    "-B",
    "65536",
    "-s",
    "2000",
    "-U",
    "-w",
    CAPTURE,
  ]);
  await once(tcpdump.stderr, "data");
  stopCapture = () => (tcpdump.kill(), once(tcpdump, "exit"));
}

/** Returns what was readable on the link. A last datagram to the neighbour shows that the capture is complete. */
export async function endCapture(neighbour: string): Promise<{ readonly vxlan: boolean; readonly marker: boolean }> {
  const captured = await eventually("the end of the capture", () => {
    sh(`bash --norc -c 'echo end-of-capture > /dev/udp/${neighbour}/9'`);
    const bytes = readFileSync(CAPTURE);
    return bytes.includes("end-of-capture") && bytes;
  });
  await stopCapture();
  return { vxlan: captured.includes(VXLAN_HEADER), marker: captured.includes(MARKER) };
}
