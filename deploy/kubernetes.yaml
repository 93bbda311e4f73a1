# Runs one pod per peer. Set `parallelism` and `completions` to the manifest's number of peers. Needs Kubernetes 1.29+.
#   murmur plan mnist-lenet-300-100 --peers 8 --key swarm.key
#   kubectl create configmap murmuration --from-file manifest.json
#   kubectl create secret generic murmuration --from-file swarm.key
#   kubectl apply -f kubernetes.yaml
# Build the image from deploy/Containerfile, and replace `image: murmuration` with its name in your registry.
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
              # There are two join addresses, because one may be down or may be this pod itself.
              murmur peer --json --run /run/murmuration/manifest.json --listen /ip4/0.0.0.0/tcp/4001 \
                --join /dns4/murmuration-0.murmuration/tcp/4001 --join /dns4/murmuration-1.murmuration/tcp/4001 \
                --shard "$JOB_COMPLETION_INDEX" --state "state-$JOB_COMPLETION_INDEX" --models . \
                >> "$JOB_COMPLETION_INDEX.jsonl" &
              # Only this shell (PID 1) receives SIGTERM, so forward it. The peer then exits with 3 and is restarted.
              trap 'trap "" TERM; kill $!; wait $!; exit $?' TERM
              wait $!
              status=$?
              # Without a signal, exit code 3 means that the run reached a limit, which counts as success.
              [ $status = 3 ] || exit $status
          env:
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
