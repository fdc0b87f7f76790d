import { userInfo } from "node:os";

/** Returns the user name of this process, or its uid if it has no name, as in many containers. */
export function accountName(): string {
  try {
    return userInfo().username;
  } catch {
    return String(process.getuid!());
  }
}
