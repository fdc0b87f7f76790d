/** A new feature must meet each of the threat model's five rules that concerns it, and gets a row here. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";

const ROOT = join(import.meta.dirname, "../..");

/** For each rule, the features and their files below `test`. The folders of the services framework's features are in backticks. */
const TESTS = {
  Connections: {
    "`isolation`: pulls, redirects, checks, and the further users of a task": ["agent/networks/tenant-connections.test.ts"],
    "nested containers": ["agent/networks/run-users.test.ts"],
    "resolving an image's tag": ["api/agent/image-service.test.ts"],
    "the fetcher, which runs as the task's user": ["agent/fetcher/fetcher.test.ts"],
    "one-off commands": ["frameworks/services/features/isolation/feed.test.ts"],
    "`notifications`, whose addresses only admins choose": ["frameworks/services/features/notifications/channels/channels.test.ts"],
    "every new place that connects": ["connection-sites.test.ts"],
  },
  Addresses: {
    "`routes` and `names`: the ports and addresses of ended instances": [
      "core/agent/address-holds.test.ts",
      "frameworks/services/machine/instances/address-holds.test.ts",
    ],
    "the ingress's reused connections, and retries across a reload": ["ingress/haproxy/reuse.test.ts"],
    "wildcard routes": ["ingress/haproxy/features.test.ts"],
    "`loopbackPorts`": ["frameworks/services/machine/placement/placement-rules.test.ts", "agent/containers/oci/loopback-relay.test.ts"],
  },
  Content: {
    "an agent's cached images and layers": ["agent/images/entitlement.test.ts"],
    "`images`: uploads of other owners and projects": ["frameworks/services/features/images/projects.test.ts"],
    "what an agent may fetch": ["api/master/assignments.test.ts"],
    "the snapshots of copies": ["agent/copies/rounds.test.ts"],
    "`requests`: the ids of failed requests": ["frameworks/services/features/requests/endpoints.test.ts"],
    "the digests of secrets": ["cli/compose/secrets-digest.test.ts"],
  },
  Budgets: {
    "pulling and unpacking images": ["agent/images/budget.test.ts"],
    "images that a container mounts": ["agent/containers/oci/volumes.test.ts", "agent/containers/disk/disk-use.test.ts"],
    "uploaded images": ["frameworks/services/features/images/owners.test.ts", "frameworks/services/features/images/projects.test.ts"],
    "the fetcher's cache": ["agent/fetcher/cache-shares.test.ts"],
    "the transfers of copies": ["agent/copies/transfer-slots.test.ts"],
    "`backups` of volumes": ["frameworks/services/features/backups/backups.test.ts"],
    "the ingress's open requests and reloads": ["ingress/haproxy/shares.test.ts", "ingress/haproxy/tenants.test.ts"],
    "the records of failed requests": ["ingress/failures/request-recorder.test.ts"],
    "a host's memory": ["agent/containers/cgroups/memory-shortage.test.ts", "core/master/tasks/launch-authorization.test.ts"],
    "making room beside a volume, which can move other owners' instances": ["frameworks/services/machine/room/giving-way.test.ts"],
    "`capacity`, whose forecast has one bound for all owners": ["frameworks/services/features/capacity/forecast.test.ts"],
    "defragmenting etcd": ["e2e/failover/etcd-upkeep.test.ts"],
    "`traces`: the stored spans of deployments": ["frameworks/services/features/traces/traces.test.ts"],
  },
  "Deploy tokens": {
    "the passwords and allowed addresses of routes, public ports, backups and copies": ["frameworks/services/api/token-protections.test.ts"],
    "redirects and stripped prefixes": ["frameworks/services/features/routes/features.test.ts"],
    "TLS passthrough": ["frameworks/services/features/routes/passthrough.test.ts"],
    "`ports`: the ports that a program chooses itself": ["frameworks/services/definitions/listen-ports.test.ts"],
    "network groups": ["cli/compose/networks.test.ts"],
    "`canary`": ["frameworks/services/features/canary/endpoints.test.ts"],
    "`autoscale`": ["frameworks/services/features/autoscale/endpoints.test.ts"],
  },
};

/** `usage` only reports measurements, to callers that may view the service. */
const WITHOUT_RULE = ["usage"];

const rows = Object.values(TESTS).flatMap((features) => Object.entries(features));

test("each rule of the threat model has tests that exist", (t) => {
  const page = readFileSync(join(ROOT, "docs/cluster/threat-model.md"), "utf8");
  const section = page.split("\n## ").find((each) => each.startsWith("Five rules"));
  t.deepEqual(section.match(/(?<=^\d\. \*\*)[^.]+/gm), Object.keys(TESTS));
  for (const [feature, files] of rows) t.true(files.length > 0 && files.every((file) => existsSync(join(ROOT, "test", file))), feature);
});

test("the five rules' tests cover every feature of the services framework", (t) => {
  const isListed = (feature) => rows.some(([name]) => name.includes(`\`${feature}\``));
  const unlisted = readdirSync(join(ROOT, "src/frameworks/services/features")).filter((feature) => !isListed(feature));
  t.deepEqual(unlisted, WITHOUT_RULE);
});
