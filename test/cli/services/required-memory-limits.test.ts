import test from "ava";
import { withRequiredMemoryLimits } from "../../../src/cli/services/required-memory-limits.ts";
import { memoryLimitDenial } from "../../../src/core/authorization/run-grant.ts";
import { translate } from "../compose/project.ts";

const project = translate(`services:
  web: { image: a }
  worker: { image: a }
  db: { image: a, mem_reservation: 4g }
  cache: { image: a, mem_limit: 64m }`);
const limitsOf = ({ group }) => group.apps.map(({ resourceLimits }) => resourceLimits.mem);

test("where the cluster requires a memory limit, services get the default, with a warning that names mem_limit", (t) => {
  const limited = withRequiredMemoryLimits(project, true);
  t.deepEqual(limitsOf(limited), [2048, 2048, 8192, 64]);
  t.regex(limited.warnings.join("\n"), /^web, worker: .* 2048 MiB.*requires.*mem_limit\.\ndb: .* 8192 MiB.*mem_limit\.$/);
});

test("the masters' refusal of a service without a limit names mem_limit", (t) => {
  t.regex(memoryLimitDenial({ requiresMemoryLimit: true }, {}, { scalar: () => 1 }, { mem: { value: Infinity } }), /mem_limit/);
});

test("the masters accept the default limit of a service with any reservation", (t) => {
  for (const { mem, resourceLimits } of withRequiredMemoryLimits(project, true).group.apps) {
    t.is(memoryLimitDenial({ requiresMemoryLimit: true }, {}, { scalar: () => 1_000 * mem }, { mem: { value: resourceLimits.mem } }), undefined);
  }
});

test("on other clusters, services stay unlimited", (t) => {
  t.deepEqual(limitsOf(withRequiredMemoryLimits(project, false)), ["unlimited", "unlimited", "unlimited", 64]);
});
