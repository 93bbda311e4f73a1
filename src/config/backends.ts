/** The compute backends of the built-in trainer, in order of preference. */
export const backendNames = ['tensorflow-gpu', 'webgpu', 'native', 'tensorflow', 'wasm', 'cpu'] as const;
export type BackendName = (typeof backendNames)[number];
