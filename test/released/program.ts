/** Follows the latest release's manual: a stored framework subscribes again, and receives the update that it had not acknowledged. */
import { connectScheduler, taskStateName } from "mesarch";

const session = await connectScheduler({
  masters: process.env["MESARCH_MASTERS"]!,
  framework: { id: process.argv[2]!, name: "kept", roles: ["web"], failoverTimeoutSeconds: 1e8 },
});
for await (const event of session.events) {
  if (event.type === "offers") await session.decline(event.offers, { refuseSeconds: 3600 });
  if (event.type !== "update") continue;
  await session.acknowledge(event.status);
  if (event.status.taskId?.value !== "unread") continue;
  console.log(taskStateName(event.status.state));
  break;
}
await session.close();
