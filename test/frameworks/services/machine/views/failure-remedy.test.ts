import test from "ava";
import { failureRemedy } from "../../../../../src/frameworks/services/machine/views/failure-remedy.ts";
import { TaskState, TaskStatus_Reason } from "../../../../../src/sdk/index.ts";
import { definitions } from "../../definitions.ts";

test("the remedy for an agent that cannot run images does not blame the image", (t) => {
  const [app] = definitions({ id: "web", container: { docker: { image: "a" } } }).apps;
  const remedy = (...labels: object[]) =>
    failureRemedy(app, { state: TaskState.TASK_FAILED, reason: TaskStatus_Reason.REASON_CONTAINER_LAUNCH_FAILED, labels: { labels } }, undefined);
  t.regex(remedy({ key: "mesarch.no_images", value: "true" }), /^Start the agent, or mesarch dev, as root/);
  t.regex(remedy(), /the image's name/);
});

test("the remedy for a launch that hung does not blame the image", (t) => {
  const [app] = definitions({ id: "web", container: { docker: { image: "a" } } }).apps;
  const labels = { labels: [{ key: "mesarch.launch_hung", value: "true" }] };
  const status = { state: TaskState.TASK_FAILED, reason: TaskStatus_Reason.REASON_CONTAINER_LAUNCH_FAILED, labels };
  t.regex(failureRemedy(app, status, undefined), /^Repair that on its host/);
});

test("the remedy for a failure of the host's container tools does not blame the image", (t) => {
  const [app] = definitions({ id: "web", container: { docker: { image: "a" } } }).apps;
  const failed = { state: TaskState.TASK_FAILED, reason: TaskStatus_Reason.REASON_CONTAINER_LAUNCH_FAILED };
  const remedy = (key, value) => failureRemedy(app, { ...failed, labels: { labels: [{ key, value }] } }, undefined, "h2");
  t.regex(remedy("mesarch.host_fault", "true"), /^The host h2 is at fault/);
  t.regex(remedy("mesarch.exit_status", "125"), /^If mesarch status lists h2/);
});
