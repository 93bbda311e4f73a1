/** Returns the index of the script in a command such as `python train.py`, or -1 if it has none. */
export function scriptIndexIn(command: readonly string[]): number {
  return command.findIndex(
    (each, index) => /^[^-].*\.(py|[cm]?[jt]s|sh)$/.test(each) && !/^-\w*c$/.test(command[index - 1] ?? ''),
  );
}
