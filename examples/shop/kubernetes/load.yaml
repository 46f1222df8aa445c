# Buys through the shop's Service until you delete the pod.
apiVersion: v1
kind: Pod
metadata:
  name: load
spec:
  automountServiceAccountToken: false
  terminationGracePeriodSeconds: 1
  containers:
    - name: load
      image: shop:tutorial
      args: [load, Infinity]
      env: [{ name: SHOP_URL, value: 'http://shop:3000/' }]
