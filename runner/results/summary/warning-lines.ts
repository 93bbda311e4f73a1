import { formatList } from '../../../src/support/format.ts';
import { warningKind } from '../../../src/support/warnings.ts';
import type { RunWarning } from '../../events/run-warnings.ts';
import type { SummaryLine } from './summary-line.ts';

export const isRoutine = (code: string): boolean => warningKind(code)?.level === 'routine';

/** The lines with which a summary opens. */
export function warningLines(warnings: readonly RunWarning[]): SummaryLine[] {
  return warnings
    .filter(({ code }) => !isRoutine(code))
    .map(({ code, message, peers }) => {
      const source =
        peers.length === 0 ? '' : `, from peer${peers.length > 1 ? 's' : ''} ${formatList(peers.map(String))}`;
      return ['warning', `${message} (${code}${source})`];
    });
}
