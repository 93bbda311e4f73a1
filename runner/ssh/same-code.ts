import { configError } from '../../src/support/errors.ts';
import { formatList } from '../../src/support/format.ts';
import type { ReadyHost } from '../launch/host/protocol.ts';

export interface Checkout extends Pick<ReadyHost, 'sources'> {
  readonly name: string;
}

/** Throws CONFIG_INVALID if the hosts' scripts or local modules differ. If only the launcher's do, it returns a warning. */
export function requireSameCode(launcher: Checkout['sources'], hosts: readonly Checkout[]): string | null {
  // A module that is missing may be installed as a package.
  const differing = (one: Checkout['sources'], other: Checkout['sources']) =>
    Object.keys(one).filter((file) => file in other && one[file] !== other[file]);
  const reference = hosts.find(({ sources }) => differing(sources, launcher).length === 0) ?? hosts[0]!;
  const expected = Object.assign({}, ...hosts.map(({ sources }) => sources), reference.sources);
  const stale = hosts.flatMap(({ name, sources }) => differing(sources, expected).map((file) => `${file} on ${name}`));
  if (stale.length > 0) {
    const hint = 'update the files, add --copy to send this folder, or add --allow-different-code';
    throw configError('command', `the code is not that of ${reference.name}: ${formatList(stale)}`, hint);
  }
  const edited = differing(launcher, expected);
  return edited.length === 0
    ? null
    : `warning: the hosts have another version of ${formatList(edited)} than this machine; --copy sends this one`;
}
