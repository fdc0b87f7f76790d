/** `mesarch role`: lists roles, and sets their priorities. */
import { clientCommand, withClient } from "../client.ts";
import type { Define } from "../commands.ts";
import { roles } from "../output/roles.ts";
import { isPriority } from "../../core/model/offers/priority.ts";
import { MesarchError } from "../../util/base/errors.ts";

export const define: Define = (command, io) => {
  const list = command.command("list").alias("ls").description("list roles with their weight, resources and quota; amounts include the roles below");
  clientCommand(list).action(() => withClient(list, io, async (client) => client.list(roles, await client.operator.roles())));
  const set = command
    .command("priority <role> <priority>")
    .description("set the priority of new tasks in a role and the roles below it: batch, normal, critical or inherit");
  clientCommand(set).action((role: string, name: string) => {
    if (name !== "inherit" && !isPriority(name)) {
      throw new MesarchError("invalid", `the priority "${name}" is unknown`, { remedy: "Use batch, normal, critical or inherit." });
    }
    const priority = name === "inherit" ? undefined : name;
    return withClient(set, io, async (client) => client.done("set", role, await client.operator.setRolePriority(role, priority)));
  });
};
