/** The part of the machine's state that concerns network policies (25). */

export class NetworkState {
  /** Output: the ids of the services whose definitions or tasks may have changed. Undefined until an agent asks for policies. */
  changed: Set<string> | undefined;
}
