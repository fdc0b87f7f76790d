/** `mesarch route`: the public URLs of services, the grants of domains and ports, and ACME. */
import type { Define } from "../commands.ts";
import { defineAcme, defineGrants, defineRouteList } from "../services/routes.ts";

export const define: Define = (command, io) => {
  defineRouteList(command.command("list").alias("ls"), io);
  defineGrants(command.command("grant"), io);
  defineAcme(command.command("acme"), io);
  command.addHelpText("after", "\nTo add or change a route, edit the field routes of its service, and run mesarch service apply.");
};
