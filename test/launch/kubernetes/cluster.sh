#!/bin/sh
# Runs a command beside a real Kubernetes control plane, which ends with the command:
#   cluster.sh FOLDER COMMAND [ARGUMENT...]
# FOLDER, an empty one, gets the logs and `kubeconfig`. Needs root, and etcd, Kubernetes' servers and kubectl on the PATH.
# A real kubelet would change the machine's kernel settings, so node.ts stands in for it.
set -eu

if [ -z "${CLUSTER:-}" ]; then
  CLUSTER=$(cd "$1" && pwd)
  export CLUSTER
  exec unshare --pid --fork --kill-child --mount-proc --propagation private --net --uts --ipc "$0" "$@"
fi

shift
here=$(cd "$(dirname "$0")" && pwd)
cd "$CLUSTER"
mount -t tmpfs none /run
ip link set lo up
ip link add pods type bridge
ip address add 10.88.0.1/24 dev pods
ip link set pods up

openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=test -addext subjectAltName=IP:10.88.0.1 -keyout tls.key -out tls.crt 2> /dev/null
TOKEN=$(openssl rand -hex 16)
printf '%s\n' "$TOKEN,admin,admin,system:masters" "user-$TOKEN,user,user" > tokens.csv
export KUBECONFIG="$CLUSTER/kubeconfig" KUBECACHEDIR="$CLUSTER/cache"
cat > kubeconfig << END
apiVersion: v1
kind: Config
clusters: [{ name: test, cluster: { server: "https://10.88.0.1:6443", certificate-authority: tls.crt } }]
users: [{ name: admin, user: { token: "$TOKEN" } }, { name: user, user: { token: "user-$TOKEN" } }]
contexts:
  - { name: admin, context: { cluster: test, user: admin, namespace: team } }
  - { name: user, context: { cluster: test, user: user, namespace: team } }
current-context: admin
END
cp kubeconfig admin-kubeconfig

# The servers would otherwise spend much of their time collecting garbage.
export GOGC=300
etcd --data-dir /run/etcd > etcd.log 2>&1 &
# Without that feature, `kubectl exec` reaches the node as a WebSocket.
kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address 10.88.0.1 --bind-address 10.88.0.1 \
  --tls-cert-file tls.crt --tls-private-key-file tls.key --token-auth-file tokens.csv --authorization-mode RBAC \
  --service-account-issuer test --service-account-key-file tls.crt --service-account-signing-key-file tls.key \
  --service-cluster-ip-range 10.89.0.0/24 --kubelet-preferred-address-types InternalIP \
  --disable-admission-plugins TaintNodesByCondition \
  --feature-gates TranslateStreamCloseWebsocketRequests=false > apiserver.log 2>&1 &
await() { until "$@" > /dev/null 2>&1; do sleep 0.5; done; }
await kubectl get --raw /readyz
common='--kubeconfig admin-kubeconfig --leader-elect=false --secure-port 0'
kube-controller-manager $common --flex-volume-plugin-dir /run/flex --root-ca-file tls.crt \
  --controllers '*,-node-lifecycle-controller' > controllers.log 2>&1 &
kube-scheduler $common > scheduler.log 2>&1 &
TOKEN=$TOKEN NODE_EXTRA_CA_CERTS=tls.crt node "$here/node.ts" > node.log 2>&1 &

# The user has the role `edit` in a restricted namespace with a quota.
kubectl create --filename - > /dev/null << END
apiVersion: v1
kind: Namespace
metadata: { name: team, labels: { pod-security.kubernetes.io/enforce: restricted } }
END
kubectl create rolebinding user --clusterrole edit --user user > /dev/null
kubectl create quota team --hard requests.cpu=16,limits.cpu=16,requests.memory=64Gi > /dev/null
await kubectl get node/node serviceaccount/default
await kubectl --context user auth can-i create jobs
await sh -c 'kubectl get quota team --output jsonpath={.status.used} | grep -q cpu'
kubectl config use-context user > /dev/null
"$@"
