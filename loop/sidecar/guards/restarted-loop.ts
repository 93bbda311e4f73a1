import { isFinishing } from '../../../peer/engine/completion.ts';
import type { SwarmNode } from '../../../peer/engine/swarm-node.ts';

/**
 * A loop without `maxSteps` may begin again at its first epoch after a restart, at the top of its schedule. Its steps are therefore
 * limited to the size of the other peers', and no longer count once those have finished.
 */
export class RestartedLoop {
  isOver = false;
  readonly #node: SwarmNode;

  constructor(node: SwarmNode) {
    this.#node = node;
  }

  /** Returns the factor on the steps of a sync. See `StepMonitor.beginSync`. */
  scaleFor(measured: number | null): number {
    const { members, metrics, reporter } = this.#node;
    const others = members.live();
    // Another restarted loop may be training too, so one that has finished marks the end.
    const ends = others.filter(isFinishing).map(({ samples }) => samples);
    const hasOutrun =
      ends.length > 0 &&
      metrics.swarm.own > Math.max(...ends) &&
      others.every((each) => isFinishing(each) || each.samples > Math.max(...ends));
    if (hasOutrun && !this.isOver) {
      this.isOver = true;
      const problem = "this restarted loop has passed the other peers' last step, so its further steps are ignored";
      reporter.warn('RESTART_OUTRAN', `${problem}; end the loop once swarm.done is true, or pass max_steps`);
    }
    const sizes = others.flatMap(({ status }) => status?.loop?.stepSize ?? []);
    if (this.isOver) return 0;
    return measured && sizes.length > 0 ? Math.min(1, Math.max(...sizes) / measured) : 1;
  }
}
