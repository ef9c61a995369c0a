# MinIO with TLS and the bucket `backups`, for tests. It loses its data when the pod is deleted.
# e2e/cluster/minio.sh fills in image and node, and makes the Secret minio-tls.
apiVersion: v1
kind: Secret
metadata: {name: minio}
stringData: {accessKeyId: testid, accessKeySecret: testsecret}
---
apiVersion: v1
kind: Pod
metadata: {name: minio, labels: {app.kubernetes.io/name: minio}}
spec:
  nodeName: "MINIO_NODE"
  automountServiceAccountToken: false
  enableServiceLinks: false
  terminationGracePeriodSeconds: 1
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    fsGroup: 65532
    seccompProfile: {type: RuntimeDefault}
  # MinIO takes a directory for a bucket. The kubelet creates it for the subPath.
  initContainers:
    - name: bucket
      image: MINIO_IMAGE
      imagePullPolicy: IfNotPresent
      command: [minio, --version]
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      resources: {requests: {cpu: 100m}}
      volumeMounts: [{name: data, mountPath: /bucket, subPath: objects/backups}]
  containers:
    - name: minio
      image: MINIO_IMAGE
      imagePullPolicy: IfNotPresent
      command: [minio, server, --certs-dir, /certs, /data/objects]
      env:
        - {name: HOME, value: /data}
        - {name: MINIO_UPDATE, value: "off"}
        - {name: MINIO_BROWSER, value: "off"}
        - {name: MINIO_ROOT_USER, valueFrom: {secretKeyRef: {name: minio, key: accessKeyId}}}
        - name: MINIO_ROOT_PASSWORD
          valueFrom: {secretKeyRef: {name: minio, key: accessKeySecret}}
      readinessProbe: {tcpSocket: {port: 9000}, periodSeconds: 1}
      resources: {requests: {cpu: 100m, memory: 128Mi}}
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumeMounts: [{name: data, mountPath: /data}, {name: tls, mountPath: /certs}]
  volumes:
    - {name: data, emptyDir: {}}
    - name: tls
      secret:
        secretName: minio-tls
        items:
          - {key: public.crt, path: public.crt}
          - {key: private.key, path: private.key}
          - {key: ca.crt, path: CAs/ca.crt}
---
apiVersion: v1
kind: Service
metadata: {name: minio}
spec:
  selector: {app.kubernetes.io/name: minio}
  ports: [{port: 9000}]
