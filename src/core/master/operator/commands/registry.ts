/** The command that converts the registry's format (13.1). */
import { NEWEST_FORMAT } from "../../../registry/formats.ts";
import { type CommandEntry, done } from "../command.ts";

/** Each leadership's first write converts the registry, so this command only ensures that write. */
export const convertRegistry: CommandEntry<"convertRegistry"> = {
  fromGrpc: (request) => request,
  permissions: () => [["convertRegistry"]],
  run(_state, tx) {
    tx.open();
    return done(`the registry has format ${NEWEST_FORMAT}`);
  },
};
