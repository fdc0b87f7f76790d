/** Drills the tutorial's shop, while an independent client measures the same outages. The log has both figures, which depend on the machine. */
import { eventually } from "../support/time/eventually.ts";
import { runDrill } from "../support/hosts/run-drill.ts";

const TIMEOUT_MS = 10_000;
const HOLD_MS = TIMEOUT_MS + 2_000;

/** `victim` is a host without the database, and `powerOn` starts it again. */
export async function drillShop(t, { machine, hosts, victim, powerOn }) {
  const client = machine.load(import.meta.resolve("../support/clusters/app-cluster/client.ts"));
  const addresses = hosts.map(({ address }) => address);
  const isServed = async (address) => (await client.request(address, "http://shop/health")).status === 200;

  async function drill(name, flags, actions = {}) {
    await eventually("every ingress", async () => (await Promise.all(addresses.map(isServed))).every(Boolean));
    // The shop's other page starts a process for each request, which is too much for a small machine.
    const urls = addresses.map((address) => `--url http://${address}/health`).join(" ");
    const common = `--canaries 3 --objective 2min --recovery-timeout 3min --request-timeout ${TIMEOUT_MS}ms ${urls} -o json`;
    await client.start(addresses, "http://shop/health", "GET", 50);
    const { code, out, err } = await runDrill(machine, `. ./exports; mesarch drill run ${common} ${flags}`, actions);
    const exchanges = await client.stop();
    t.log(err);
    const report = JSON.parse(out || t.fail(`the drill exited with ${code}`));
    for (const { address, sent, failed, longest_outage_ms, unmeasured_ms } of report.urls) {
      const own = `${failed} of ${sent} failed, outage ${longest_outage_ms} ms, ${unmeasured_ms} ms not measured`;
      t.log(`${name}, ${address}: ${own}; the client's outage: ${longestOutage(exchanges, address, report)} ms`);
    }
    t.log(JSON.stringify({ services: report.services, timeline: report.timeline }));
    t.like(report, { effect_seen: true, urls: addresses.map((address) => ({ address, recovered: true })) });
    return { code, report, ofVictim: report.urls.find(({ address }) => address === victim.address) };
  }

  const check = `--check 'curl -fsS http://${victim.address} | grep -q placed_at'`;
  const cut = await drill("power", `--hosts ${victim.name} --hold ${HOLD_MS}ms ${check}`, { fault: () => victim.cutPower(), repair: powerOn });
  // One URL names the victim itself, so far more requests fail there than the default allows.
  t.like(cut, { code: 6, report: { verdict: "missed", max_failed_share: 0.01, check: "passed" } });
  t.true(cut.report.failover_ms.max <= cut.report.objective_ms);
  t.true(cut.ofVictim.failed > 0 && cut.ofVictim.longest_outage_ms >= HOLD_MS);

  const signalHaproxy = (signal) => () =>
    victim.sh(`pid=$(cat /var/lib/mesarch/ingress/proxy/haproxy.pid)
      kill -${signal} $pid $(grep -ls "^PPid:.$pid$" /proc/[0-9]*/status | cut -d/ -f3)`);
  const stop = await drill("HAProxy", `--hold ${HOLD_MS}ms --max-outage 5s`, { fault: signalHaproxy("STOP"), repair: signalHaproxy("CONT") });
  t.like(stop, { code: 6, report: { verdict: "missed" } });
  t.true(stop.ofVictim.failed > 0);

  const crash = await drill("crash", "--kind crash");
  t.like(crash, { code: 0, report: { verdict: "held", services: [], urls: addresses.map(() => ({ failed: 0 })) } });
  t.is(new Set(crash.report.timeline.leaders.map(({ master }) => master)).size, 2);
}

/** The longest time between two successful responses during the drill. As for the drill, a late response is no success. */
function longestOutage(exchanges, address, { started_at, timeline }) {
  const times = exchanges
    .filter(({ ingress, status, durationMs }) => ingress === address && status === 200 && durationMs <= TIMEOUT_MS)
    .map(({ sentAt, durationMs }) => sentAt + durationMs - Date.parse(started_at))
    .filter((at) => at > timeline.faults[0].fault_ms - 2_000 && at < timeline.end_ms)
    .sort((a, b) => a - b);
  return Math.max(...times.slice(1).map((at, index) => at - times[index]));
}
