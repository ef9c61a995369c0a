# Stands in for OpenShift. A pod without a user id gets one as from the constraint restricted-v2,
# and Hadoop's containers get the line in /etc/passwd that CRI-O adds.
apiVersion: v1
kind: ConfigMap
metadata: {name: assigned-passwd, namespace: default}
data:
  passwd: |
    1000770000:x:1000770000:0:1000770000 user:/tmp:/sbin/nologin
---
apiVersion: admissionregistration.k8s.io/v1beta1
kind: MutatingAdmissionPolicy
metadata: {name: assigned-ids}
spec:
  failurePolicy: Fail
  reinvocationPolicy: Never
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}
  matchConditions:
    - name: has-no-user
      expression: "!has(object.spec.securityContext.runAsUser)"
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >
          ["runAsUser", "fsGroup"].map(field,
            JSONPatch{op: "add", path: "/spec/securityContext/" + field, value: 1000770000})
    - patchType: JSONPatch
      jsonPatch:
        expression: >
          !object.spec.containers[0].image.contains("hadoop") ? [] : [
            JSONPatch{op: "add", path: "/spec/volumes/-",
              value: {"name": dyn("passwd"), "configMap": dyn({"name": "assigned-passwd"})}},
            JSONPatch{op: "add", path: "/spec/containers/0/volumeMounts/-",
              value: {"name": "passwd", "mountPath": "/etc/passwd", "subPath": "passwd"}}]
---
apiVersion: admissionregistration.k8s.io/v1beta1
kind: MutatingAdmissionPolicyBinding
metadata: {name: assigned-ids}
spec: {policyName: assigned-ids}
