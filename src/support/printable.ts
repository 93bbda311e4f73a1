/** Matches C0, DEL and C1 controls, Unicode line and paragraph separators, and bidirectional controls. */
const CONTROLS = /[\p{Cc}\u2028-\u202e\u2066-\u2069]/gu;
const SHORT_ESCAPES: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

interface Output {
  write(text: string): unknown;
}

/** The original `write` of each guarded stream. */
const rawWriters = new WeakMap<Output, Output['write']>();

/** Returns `text` as one line that is safe to print. Control characters become JSON escapes such as `\u001b`. */
export function printable(text: string): string {
  return text.replace(CONTROLS, escapeControl);
}

/**
 * Makes `stream` escape all control characters except line feeds and tabs. JSON stays valid and keeps its value.
 *
 * A line feed inside a name looks the same as the end of a line, so pass untrusted names through `printable` too.
 */
export function guardOutput(stream: NodeJS.WritableStream): void {
  const write = stream.write.bind(stream) as (chunk: unknown, ...rest: unknown[]) => boolean;
  const escapeUnlessLayout = (control: string) =>
    control === '\n' || control === '\t' ? control : escapeControl(control);
  rawWriters.set(stream, write);
  stream.write = (chunk: unknown, ...rest: unknown[]) =>
    write(typeof chunk === 'string' ? chunk.replace(CONTROLS, escapeUnlessLayout) : chunk, ...rest);
}

/** Writes text with ANSI styling, bypassing `guardOutput`. Names in `text` must already be `printable`. */
export function writeStyled(output: Output, text: string): void {
  const write = rawWriters.get(output);
  if (write === undefined) output.write(text);
  else write(text);
}

function escapeControl(control: string): string {
  return SHORT_ESCAPES[control] ?? `\\u${control.charCodeAt(0).toString(16).padStart(4, '0')}`;
}
