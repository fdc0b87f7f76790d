/** The command that starts a helper process in Node. Without the option, any process of the same user could start its debugger by a signal. */
export const HELPER_NODE: readonly string[] = [process.execPath, "--disable-sigusr1"];
