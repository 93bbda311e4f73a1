/** A worker thread of the sidecar. See coding-threads.ts. */
import '../../src/support/polyfill.ts';
import { parentPort, workerData } from 'node:worker_threads';
import { serve, withTransfer } from '../../peer/machine/thread-calls.ts';
import type { Frame } from '../../protocols/updates/frame.ts';
import { decodeUpdate } from '../../protocols/updates/frame.ts';
import type { Candidates } from '../../src/codecs/candidates.ts';
import { encodeCandidates } from '../../src/codecs/dead-zone-encoder.ts';
import { sliceContextOf } from '../../src/codecs/slices.ts';
import type { CodecContext } from '../../src/codecs/update-codec.ts';
import type { Delta, Range } from '../../src/sum/delta.ts';

const { layout, unit }: Omit<CodecContext, 'range'> = workerData;

const arraysOf = ({ positions, values }: Delta) => (positions === null ? [values] : [positions, values]);

serve(parentPort!, {
  async encode({ candidates, rate, range }: { candidates: Candidates[]; rate: number; range: Range }) {
    const result = encodeCandidates(candidates, rate, sliceContextOf(layout, range, unit));
    return Array.isArray(result) ? result : withTransfer(result, ...arraysOf(result.delta));
  },
  async decode(frame: Frame) {
    const delta = decodeUpdate(frame, layout, unit);
    return withTransfer(delta, ...arraysOf(delta));
  },
});
