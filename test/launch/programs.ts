/** The scripts that the tests of launching run. */

/** Fits one weight to its first argument. It ends after `maxSteps`, or crashes at the step in `CRASH`. */
export const FIT = `
  import { writeFileSync } from 'node:fs';
  import { availableParallelism } from 'node:os';
  import { setTimeout as delay } from 'node:timers/promises';
  import { joinSwarm } from '${new URL('../../dist/api/swarm.js', import.meta.url).href}';

  const [goal, maxSteps, ...rest] = process.argv.slice(2);
  const w = new Float32Array(1);
  const swarm = await joinSwarm({ tensors: { w }, maxSteps: Number(maxSteps) });
  console.log('begins at', swarm.steps, 'with', process.env.OMP_NUM_THREADS, 'of', availableParallelism(), 'cores');
  while (!swarm.done) {
    w[0] += 0.1 * (Number(goal) - w[0]);
    await swarm.step();
    if (swarm.steps % 20 === 0) console.log('step', swarm.steps);
    if (swarm.steps >= Number(process.env.CRASH)) throw new Error('out of luck');
    await delay(30);
  }
  await swarm.finish();
  if (swarm.shard === 0) writeFileSync("it's a $model", JSON.stringify({ w: w[0], rest, note: process.env.NOTE }));`;

/** The manual's loop over epochs: six of 20 steps for each of two peers. Its argument is the time of a step. */
export const EPOCHS = `
import gc
gc.disable()  # PyTorch imports faster.
import sys, time, murmuration, torch

torch.manual_seed(0)
x = torch.randn(1280, 8)
loader = torch.utils.data.DataLoader(torch.utils.data.TensorDataset(x, x.sum(1, keepdim=True)), batch_size=32)
model = torch.nn.Linear(8, 1)
optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
swarm = murmuration.join(model, optimizer, loader=loader)
for epoch in range(6):
    print("epoch", epoch)
    for inputs, targets in loader:
        (model(inputs) - targets).square().mean().backward()
        optimizer.step()
        optimizer.zero_grad()
        time.sleep(float(sys.argv[1]))
swarm.finish()
swarm.log(loss=(model(x) - x.sum(1, keepdim=True)).square().mean())
if swarm.is_main:
    torch.save(model.state_dict(), "model.pt")
`;
