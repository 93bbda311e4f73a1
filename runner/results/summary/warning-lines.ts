import { formatList } from '../../../src/support/format.ts';
import type { RunWarning } from '../../events/run-warnings.ts';
import type { SummaryLine } from './summary-line.ts';

/** These report an ordinary event, or the end of a problem. Only `summary.json` lists them. */
const ROUTINE_CODES: readonly string[] = ['TARGET_LOST', 'RECONNECTED', 'RUN_FINISHED'];

export const isRoutine = (code: string): boolean => ROUTINE_CODES.includes(code);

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
