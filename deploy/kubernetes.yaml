# Runs one pod per peer. Set `parallelism` and `completions` to the manifest's number of peers. Needs Kubernetes 1.29+.
#   murmur plan mnist-lenet-300-100 --peers 8 --key swarm.key
#   kubectl create configmap murmuration --from-file manifest.json
#   kubectl create secret generic murmuration --from-file swarm.key
#   kubectl apply -f kubernetes.yaml
# Build the image from deploy/Containerfile, and replace `image: murmuration` with its name in your registry.
#
# If the run has initial weights or its own data, the pods wait until you have put those on their volume:
#   kubectl rollout status deploy/murmuration-results
#   tar c start.mur data | kubectl exec -i deploy/murmuration-results -- \
#     sh -c 'mkdir -p /results/input && cd /results/input && tar x && touch ready'
# Send the file of initial weights that `plan` has named, and set DATA below to the data's path in that archive. A
# `data.testPath` must be planned as /results/input/NAME. Built-in data sets are downloaded by each pod.
#
# Models and event logs are kept on a persistent volume. To fetch them at any time and build a report:
#   mkdir results
#   kubectl exec deploy/murmuration-results -- tar c -C /results . | tar x -C results
#   murmur report results/*.jsonl --run manifest.json
# `kubectl delete -f kubernetes.yaml` also deletes the volume. A different manifest needs an empty volume.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: murmuration
spec:
  # All pods write to this volume, so it needs shared storage (such as NFS or CephFS) or a single-node cluster.
  accessModes: [ReadWriteMany]
  resources:
    requests:
      storage: 10Gi
---
apiVersion: v1
kind: Service
metadata:
  name: murmuration
spec:
  clusterIP: None
  # Peers must be able to resolve the first pod before it is ready.
  publishNotReadyAddresses: true
  selector:
    job-name: murmuration
---
apiVersion: batch/v1
kind: Job
metadata:
  name: murmuration
spec:
  completionMode: Indexed
  parallelism: 8
  completions: 8
  # Retries are counted per pod, because the others keep training. A replacement pod resumes from its checkpoint.
  backoffLimitPerIndex: 10
  podFailurePolicy:
    rules:
      # Restart a pod any number of times after a drain, a preemption or the loss of its node.
      - action: Ignore
        onPodConditions:
          - { type: DisruptionTarget, status: "True" }
      # Also restart it after other stop requests, such as `kubectl delete pod`. 143 means SIGTERM during startup.
      - action: Ignore
        onExitCodes: { containerName: peer, operator: In, values: [3, 143] }
      # Exit code 2 means invalid input, so a restart would not help.
      - action: FailIndex
        onExitCodes: { containerName: peer, operator: In, values: [2] }
  template:
    spec:
      subdomain: murmuration
      restartPolicy: Never
      # Gives the peer time to drain its updates and save its model.
      terminationGracePeriodSeconds: 60
      # Matches the image's user, so that the peer can write to the volume.
      securityContext:
        fsGroup: 1000
      containers:
        - name: peer
          image: murmuration
          command:
            - sh
            - -c
            - |
              cd /results
              manifest=/run/murmuration/manifest.json
              # A pod that returns after the end of the run would find no peer.
              hasEnded() { cmp -s $manifest ended; }
              hasEnded && exit 0
              # This shell is PID 1, which ignores SIGTERM unless it has a handler.
              trap 'exit 143' TERM
              if [ -n "${DATA:-}" ] || grep -q '"start": *{' $manifest; then
                [ -e input/ready ] || echo "waiting for the initial weights and the data in /results/input" >&2
                until [ -e input/ready ]; do sleep 1; done
              fi
              # A manifest names its initial weights relative to its own folder.
              mkdir -p input && cat $manifest > "input/manifest-$JOB_COMPLETION_INDEX.json" || exit
              # There are two join addresses, because one may be down or may be this pod itself.
              murmur peer --json --run "input/manifest-$JOB_COMPLETION_INDEX.json" ${DATA:+--data "input/$DATA"} \
                --listen /ip4/0.0.0.0/tcp/4001 \
                --join /dns4/murmuration-0.murmuration/tcp/4001 --join /dns4/murmuration-1.murmuration/tcp/4001 \
                --shard "$JOB_COMPLETION_INDEX" --state "state-$JOB_COMPLETION_INDEX" --models . \
                >> "$JOB_COMPLETION_INDEX.jsonl" &
              # Only this shell (PID 1) receives SIGTERM, so forward it. The peer then exits with 3 and is restarted.
              trap 'trap "" TERM; kill $!; wait $!; exit $?' TERM
              wait $!
              status=$?
              # Without a signal, exit code 3 means that the run reached a limit, which counts as success.
              case $status in
                0 | 3) cat $manifest > ended ;;
                *) hasEnded || exit $status ;;
              esac
          resources:
            # Raise these for a larger model. A peer refuses to start if its model does not fit.
            requests: { cpu: "2", memory: 4Gi }
            # For a GPU, use the CUDA image, and add `nvidia.com/gpu: 1` to the limits.
            limits: { memory: 4Gi }
          env:
            - name: DATA
              value: ""
            - name: MURMUR_KEY
              valueFrom:
                secretKeyRef: { name: murmuration, key: swarm.key }
          ports:
            - containerPort: 4001
          volumeMounts:
            - { name: manifest, mountPath: /run/murmuration }
            - { name: results, mountPath: /results }
      volumes:
        - name: manifest
          configMap: { name: murmuration }
        - name: results
          persistentVolumeClaim: { claimName: murmuration }
---
# An idle pod that mounts the volume, so that the results can be fetched after the job has finished.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: murmuration-results
spec:
  selector:
    matchLabels: { app: murmuration-results }
  template:
    metadata:
      labels: { app: murmuration-results }
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: results
          image: murmuration
          command: [sleep, infinity]
          volumeMounts:
            - { name: results, mountPath: /results }
      volumes:
        - name: results
          persistentVolumeClaim: { claimName: murmuration }
