import test from "ava";
import { affectsExitCode } from "../../../src/cli/diagnostics/finding.ts";
import { checkProtection, checkServicesPaths } from "../../../src/cli/diagnostics/isolation-checks.ts";

const open = { range: "10.208.0.0/12", port: 6051, mtu: 0 };
const isolated = { ...open, isIsolated: true };
const agent = (hostname: string, network: object): any => ({ id: hostname, record: { info: { hostname } }, network });

test("a host that does not enforce the isolation is a failure", (t) => {
  const agents = [agent("a", { problem: "it cannot run containers" }), agent("b", { lacksProtection: true })];
  t.like(checkProtection(isolated, agents, true), [
    { status: "failure", message: "the cluster network is isolated, not encrypted, but b cannot enforce that" },
  ]);
  t.like(checkProtection(isolated, agents.slice(0, 1), true), [{ status: "ok" }]);
});

test("only a secured cluster is advised to isolate, which does not change the exit code", (t) => {
  const [finding] = checkProtection(open, [], true);
  t.is(finding.status, "warning");
  t.false(affectsExitCode(finding));
  t.like(checkProtection(open, [], false), [{ status: "ok" }]);
});

test("agents that cannot call an instance of the services framework are named", (t) => {
  const url = "https://10.0.0.1:8080";
  const findings = checkServicesPaths([
    { from: "a", url },
    { from: "b", url, problem: "no response" },
    { from: "c", url, problem: "no response" },
  ]);
  t.deepEqual(
    findings.map(({ message }) => message),
    [`b, c cannot call the services framework at ${url}: no response`],
  );
});
