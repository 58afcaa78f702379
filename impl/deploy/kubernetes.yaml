# A cluster of three nodes with TLS, and two routers. specs/running/deployment.md says how to make the secrets, how to
# restart the nodes, and how to scale.
apiVersion: v1
kind: ConfigMap
metadata:
  name: katakv
data:
  cluster.toml: |
    # Give each new cluster an id of its own, as from `openssl rand -hex 8`. A cluster that has data keeps its id.
    cluster = "6b38735f6b617461"
    nodes = ["katakv-0.katakv:7101", "katakv-1.katakv:7101", "katakv-2.katakv:7101"]
    # Any node of today, once those are gone.
    join = ["katakv:7101"]

    [node]
    listen = ["0.0.0.0:7101"]
    http = "0.0.0.0:7201"

    [router]
    listen = ["0.0.0.0:7100"]
    redis = "0.0.0.0:6379"
    http = "0.0.0.0:7201"

    [security]
    credentials = "/etc/katakv/credentials"
---
# Names for the nodes. They find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: katakv
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: katakv, tier: node}
  ports:
    - {name: katakv, port: 7101}
---
# At most one node is away at a time, also while machines are drained.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: katakv
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: katakv, tier: node}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: katakv
spec:
  serviceName: katakv
  replicas: 3
  # No node is ready without another one.
  podManagementPolicy: Parallel
  # A rolling update would not ask the budget, and take a node away while another one is down. `roll`, beside this file, asks.
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {app: katakv, tier: node}
  template:
    metadata:
      labels: {app: katakv, tier: node}
    spec:
      # For the preStop hook, and then for the node to transfer its leaderships.
      terminationGracePeriodSeconds: 90
      # The program never asks Kubernetes for anything.
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        fsGroup: 10001
        # Otherwise each start touches all tables, and the node then verifies them.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      # Two nodes on one machine would be lost together.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: katakv, tier: node}
      initContainers:
        - name: data
          image: &image registry.example/katakv:0.9.0
          securityContext: &unprivileged {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          command: ["/bin/sh", "-c"]
          # An empty volume may be a lost one. The node asks both others, and is rebuilt if their cluster has begun.
          args:
            - |
              set -e
              ln -sf /etc/katakv/own/key.pem "/etc/katakv/public/$POD/cert.pem" "/etc/katakv/public/$POD/ca.pem" \
                "/etc/katakv/public/$POD/tokens" /etc/katakv/credentials
              test -e /var/lib/katakv/node/origin || katakv init --id "${POD##*-}" --data /var/lib/katakv/node
          env: &env
            - {name: KATAKV_CONFIG, value: /etc/katakv/cluster.toml}
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          volumeMounts: &mounts
            - {name: data, mountPath: /var/lib/katakv}
            - {name: config, mountPath: /etc/katakv/cluster.toml, subPath: cluster.toml}
            - {name: keys, mountPath: /etc/katakv/own/key.pem, subPathExpr: $(POD)/key.pem}
            - {name: public, mountPath: /etc/katakv/public}
            - {name: credentials, mountPath: /etc/katakv/credentials}
      containers:
        - name: node
          image: *image
          securityContext: *unprivileged
          command: ["/bin/sh", "-c"]
          args:
            - exec katakv serve --id "${POD##*-}" --data /var/lib/katakv/node
          env: *env
          ports:
            - {name: katakv, containerPort: 7101}
            - {name: http, containerPort: 7201}
          # The preStop hook also runs after a failed probe, and a hung node never answers it. So these two probes
          # have a short grace period of their own.
          startupProbe:
            httpGet: {path: /livez, port: http, scheme: HTTPS}
            failureThreshold: 300
            periodSeconds: 2
            terminationGracePeriodSeconds: 5
          livenessProbe:
            httpGet: {path: /livez, port: http, scheme: HTTPS}
            failureThreshold: 6
            terminationGracePeriodSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: HTTPS}
            periodSeconds: 2
          # The disruption budget knows only who is ready. This waits until the other nodes can take over, but for a
          # minute at most: then the node stops anyway, so that a whole cluster can be stopped.
          lifecycle:
            preStop:
              httpGet: {path: "/stopz?wait=60", port: http, scheme: HTTPS}
          resources:
            requests: {cpu: "1", memory: 1Gi}
          volumeMounts: *mounts
      volumes:
        - name: config
          configMap: {name: katakv}
        # Links to the files of the next two volumes.
        - name: credentials
          emptyDir: {}
        # Each pod mounts only its own key, as a file, which stays as it is while the container runs. A mounted folder
        # would become empty when any of these secrets changes.
        - name: keys
          projected:
            sources:
              - secret: {name: katakv-node0, items: [{key: key.pem, path: katakv-0/key.pem}]}
              - secret: {name: katakv-node1, items: [{key: key.pem, path: katakv-1/key.pem}]}
              - secret: {name: katakv-node2, items: [{key: key.pem, path: katakv-2/key.pem}]}
              - secret: {name: katakv-node3, optional: true, items: [{key: key.pem, path: katakv-3/key.pem}]}
              - secret: {name: katakv-node4, optional: true, items: [{key: key.pem, path: katakv-4/key.pem}]}
              - secret: {name: katakv-node5, optional: true, items: [{key: key.pem, path: katakv-5/key.pem}]}
              - secret: {name: katakv-node6, optional: true, items: [{key: key.pem, path: katakv-6/key.pem}]}
            defaultMode: 0440
        # A whole volume follows its secrets: so renewals and revocations reach a node that runs.
        - name: public
          projected:
            sources:
              - secret: {name: katakv-node0, items: [{key: ca.pem, path: katakv-0/ca.pem},
                  {key: cert.pem, path: katakv-0/cert.pem}, {key: tokens, path: katakv-0/tokens}]}
              - secret: {name: katakv-node1, items: [{key: ca.pem, path: katakv-1/ca.pem},
                  {key: cert.pem, path: katakv-1/cert.pem}, {key: tokens, path: katakv-1/tokens}]}
              - secret: {name: katakv-node2, items: [{key: ca.pem, path: katakv-2/ca.pem},
                  {key: cert.pem, path: katakv-2/cert.pem}, {key: tokens, path: katakv-2/tokens}]}
              - secret: {name: katakv-node3, optional: true, items: [{key: ca.pem, path: katakv-3/ca.pem},
                  {key: cert.pem, path: katakv-3/cert.pem}, {key: tokens, path: katakv-3/tokens}]}
              - secret: {name: katakv-node4, optional: true, items: [{key: ca.pem, path: katakv-4/ca.pem},
                  {key: cert.pem, path: katakv-4/cert.pem}, {key: tokens, path: katakv-4/tokens}]}
              - secret: {name: katakv-node5, optional: true, items: [{key: ca.pem, path: katakv-5/ca.pem},
                  {key: cert.pem, path: katakv-5/cert.pem}, {key: tokens, path: katakv-5/tokens}]}
              - secret: {name: katakv-node6, optional: true, items: [{key: ca.pem, path: katakv-6/ca.pem},
                  {key: cert.pem, path: katakv-6/cert.pem}, {key: tokens, path: katakv-6/tokens}]}
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
---
# For clients: any router, with the protocol of this store or that of Redis.
apiVersion: v1
kind: Service
metadata:
  name: katakv-router
spec:
  selector: {app: katakv, tier: router}
  # A cursor of Redis's SCAN is valid only on the router that has made it.
  sessionAffinity: ClientIP
  ports:
    - {name: katakv, port: 7100}
    - {name: redis, port: 6379}
---
# While machines are drained, one router at a time is away.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: katakv-router
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: katakv, tier: router}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: katakv-router
spec:
  replicas: 2
  selector:
    matchLabels: {app: katakv, tier: router}
  template:
    metadata:
      labels: {app: katakv, tier: router}
    spec:
      # The program never asks Kubernetes for anything.
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      # The routers of one revision run on different machines, as far as there are machines.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          matchLabelKeys: [pod-template-hash]
          labelSelector:
            matchLabels: {app: katakv, tier: router}
      containers:
        - name: router
          image: registry.example/katakv:0.9.0
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          args: [router]
          env:
            - {name: KATAKV_CONFIG, value: /etc/katakv/cluster.toml}
          ports:
            - {name: katakv, containerPort: 7100}
            - {name: redis, containerPort: 6379}
            - {name: http, containerPort: 7201}
          livenessProbe:
            httpGet: {path: /livez, port: http, scheme: HTTPS}
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: HTTPS}
            periodSeconds: 2
          # The Service goes on sending connections to a deleted pod for a moment. After SIGTERM they would be refused.
          lifecycle:
            preStop:
              exec: {command: [sleep, "5"]}
          resources:
            requests: {cpu: "1", memory: 256Mi}
          volumeMounts:
            - {name: config, mountPath: /etc/katakv/cluster.toml, subPath: cluster.toml}
            - {name: credentials, mountPath: /etc/katakv/credentials}
      volumes:
        - name: config
          configMap: {name: katakv}
        - name: credentials
          secret: {secretName: katakv-router, defaultMode: 0440}
