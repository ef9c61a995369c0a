# A pod with the Hadoop client for the cluster lake with Kerberos. See docs/operate/security.md.
apiVersion: v1
kind: Pod
metadata:
  name: lake-client
spec:
  automountServiceAccountToken: false
  terminationGracePeriodSeconds: 0
  securityContext:
    runAsNonRoot: true
    runAsUser: 1000
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: hadoop
      image: apache/hadoop:3.5.0
      command: [sleep, infinity]
      env:
        - {name: HADOOP_CONF_DIR, value: /etc/hadoop/conf}
        - {name: HADOOP_OPTS, value: -Djava.security.krb5.conf=/etc/hadoop/conf/krb5.conf}
        # With these, Hadoop logs in without kinit.
        - {name: KRB5PRINCIPAL, value: hdfs@EXAMPLE.COM}
        - {name: KRB5KEYTAB, value: /etc/keytab/keytab}
      resources: {requests: {cpu: 250m, memory: 256Mi}}
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumeMounts:
        - {name: conf, mountPath: /etc/hadoop/conf}
        - {name: keytab, mountPath: /etc/keytab}
  volumes:
    - {name: conf, configMap: {name: lake-discovery}}
    - {name: keytab, secret: {secretName: lake-keytab-hdfs}}
