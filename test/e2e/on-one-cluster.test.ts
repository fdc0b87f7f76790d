/** What people, frameworks and tasks do with a cluster. All of it happens on one: a start costs more than most of these tests. */
import "./on-one-cluster/run-command.ts";
import "./on-one-cluster/open-commands.ts";
import "./on-one-cluster/fetcher.ts";
import "./on-one-cluster/checks.ts";
import "./on-one-cluster/executors.ts";
import "./on-one-cluster/containers.ts";
import "./on-one-cluster/hostile-task.ts";
import "./on-one-cluster/memory-limits.ts";
import "./on-one-cluster/frameworks.ts";
import "./on-one-cluster/http-frameworks.ts";
// Behind all others that a leader's death interrupts: its tasks are short.
import "./on-one-cluster/examples.ts";
import "./on-one-cluster/start-refusals.ts";
import "./on-one-cluster/existing-clients.ts";
// The last one: it gives the agent up.
import "./on-one-cluster/documented-recovery.ts";
