/** Content that may hold a password, such as a command. It stays off a shared screen until the user asks for it. */
import type { ComponentChildren, JSX } from "preact";

export function Folded({ children }: { readonly children: ComponentChildren }): JSX.Element {
  return (
    <details>
      <summary>Show</summary>
      {children}
    </details>
  );
}
