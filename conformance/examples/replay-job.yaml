# Replays a scope on several machines: a Kubernetes Indexed Job in which each pod replays one share of the traces.
# The job fails if a pod finds a divergence. The shortest trace is then in that pod's log.
#
# The image needs the program `katakv-conformance` and glibc. The nodes' data is in memory: the trace decides what a
# crash takes, not the disk.
apiVersion: batch/v1
kind: Job
metadata:
  name: katakv-replay
spec:
  completionMode: Indexed
  completions: 8
  parallelism: 8
  backoffLimitPerIndex: 0
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: replay
          image: registry.example/katakv-conformance:latest
          command: ["/bin/sh", "-c"]
          # Kubernetes counts from 0, shares from 1.
          args: ["exec katakv-conformance replay compaction --shard $((JOB_COMPLETION_INDEX + 1))/8"]
          # Or simulated clusters:
          # args: ["exec katakv-conformance simulate --seeds 1000000 --shard $((JOB_COMPLETION_INDEX + 1))/8"]
          # Or the model, with the program `katakv-model` and 12 GB of memory:
          # args: ["exec katakv-model check full --shard $((JOB_COMPLETION_INDEX + 1))/8"]
          resources:
            requests: {cpu: "2", memory: 2Gi}
          volumeMounts:
            - {name: memory, mountPath: /dev/shm}
      volumes:
        - name: memory
          emptyDir: {medium: Memory, sizeLimit: 1Gi}
