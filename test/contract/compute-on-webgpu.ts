/** Runs the compute contract on WebGPU for the GPU suite, and prints the adapter as JSON. */
import '../support/property-seed.ts';
import { chooseBackend } from '../../trainer/compute/backends.ts';
import { openGpu, WEBGPU } from '../../trainer/compute/webgpu/adapter.ts';
import { setTensorFlowEnvironment, tensorflowFolder } from '../../trainer/machine/tensorflow-home.ts';
import { computeContract } from './compute-contract.ts';

setTensorFlowEnvironment();
await chooseBackend(WEBGPU, tensorflowFolder()).catch((error: Error) => {
  console.error(error.message);
  console.error(
    `In NVIDIA's containers, set NVIDIA_DRIVER_CAPABILITIES=all. To leave WebGPU out, pass -k "not webgpu".`,
  );
  process.exit(1);
});
for (const check of Object.values(computeContract)) await check(WEBGPU);
const { gpu } = await openGpu(tensorflowFolder(), true);
const { device, isFallbackAdapter } = (await gpu.requestAdapter())!.info;
console.log(JSON.stringify({ adapter: device, isSoftware: isFallbackAdapter }));
// Dawn keeps the event loop alive.
process.exit(0);
